apiVersion: v2
name: debros
description: Replicated SQL, key-value storage and topics on Raft
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: '>=1.27.0-0'
keywords: [database, sqlite, raft]
