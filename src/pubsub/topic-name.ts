export interface TopicName {
  readonly namespace: string
  readonly topic: string
}
