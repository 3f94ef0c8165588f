/** What faults need of a machine: programs, devices and rights. They are searched for, and never installed. */
import { accessSync, constants, existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

export interface Tool {
  readonly name: string
  /** The package in Debian, or a description of what else would provide it. */
  readonly from: string
  /** Names in the PATH or absolute paths. Any of them will do. */
  readonly files: readonly string[]
  /** Whether the system allows its use, if that is uncertain. */
  readonly works?: () => boolean
}

const LIBRARIES = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib', '/usr/local/lib']

function library(path: string): string[] {
  return LIBRARIES.map((folder) => join(folder, path))
}

export const UNSHARE: Tool = { name: 'unshare', from: 'util-linux', files: ['unshare'] }
export const NSENTER: Tool = { name: 'nsenter', from: 'util-linux', files: ['nsenter'] }
export const IP: Tool = { name: 'ip', from: 'iproute2', files: ['ip'] }
/** By its path, because under npm the plain name is @vercel/nft's command. */
export const NFT: Tool = {
  name: 'nft',
  from: 'nftables',
  files: ['/usr/sbin/nft', '/sbin/nft', '/usr/bin/nft'],
}
export const VDE_SWITCH: Tool = { name: 'vde_switch', from: 'vde-switch', files: ['vde_switch'] }
export const WIREFILTER: Tool = { name: 'wirefilter', from: 'vde-wirefilter', files: ['wirefilter'] }
export const TUN: Tool = { name: '/dev/net/tun', from: 'the kernel module tun', files: ['/dev/net/tun'] }
export const MOUNT: Tool = { name: 'mount', from: 'mount', files: ['mount'] }
export const UMOUNT: Tool = { name: 'umount', from: 'mount', files: ['umount'] }
export const FALLOCATE: Tool = { name: 'fallocate', from: 'util-linux', files: ['fallocate'] }
export const MKFS: Tool = { name: 'mkfs.ext4', from: 'e2fsprogs', files: ['mkfs.ext4'] }
export const LOOP: Tool = {
  name: '/dev/loop-control',
  from: 'the kernel module loop, for root',
  files: ['/dev/loop-control'],
}
export const FAKETIME: Tool = {
  name: 'libfaketime',
  from: 'faketime',
  files: library('faketime/libfaketimeMT.so.1'),
}
export const FIU_RUN: Tool = { name: 'libfiu', from: 'fiu-utils', files: library('fiu/fiu_run_preload.so') }
export const GO: Tool = { name: 'go', from: 'golang', files: ['go', '/usr/local/go/bin/go'] }
export const FIU_CTRL: Tool = { name: 'fiu-ctrl', from: 'fiu-utils', files: ['fiu-ctrl'] }
export const FIU_POSIX: Tool = {
  name: 'libfiu',
  from: 'fiu-utils',
  files: library('fiu/fiu_posix_preload.so'),
}

/** Returns its path, or undefined. */
export function find(tool: Tool): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']
  return tool.files
    .flatMap((file) => (file.startsWith('/') ? [file] : folders.map((folder) => join(folder, file))))
    .find((path) => (path.startsWith('/dev/') ? isWritable(path) : existsSync(path)))
}

function isWritable(device: string): boolean {
  try {
    accessSync(device, constants.W_OK)
    return true
  } catch {
    return false
  }
}

export function pathOf(tool: Tool): string {
  const path = find(tool)
  if (path === undefined) throw new Error(`${tool.name} is missing; Debian's package ${tool.from} has it`)
  return path
}

export function missing(tools: readonly Tool[]): readonly Tool[] {
  return tools.filter((tool) => find(tool) === undefined || tool.works?.() === false)
}

/** The packages that have the tools. Some only need a right, or a module of the kernel. */
export function packagesOf(tools: readonly Tool[]): readonly string[] {
  return [...new Set(tools.filter((tool) => find(tool) === undefined).map(({ from }) => from))].filter(
    (from) => !from.includes(' '),
  )
}

/** For example `nft (package nftables), ip (package iproute2)`. */
export function describeTools(tools: readonly Tool[]): string {
  return [...new Set(tools.map(({ name, from }) => `${name} (${from})`))].join(', ')
}
