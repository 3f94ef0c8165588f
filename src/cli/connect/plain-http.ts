/** Keeps the credentials that commands send to a gateway off unencrypted networks. */
import { isIPv4 } from 'node:net'
import { Option } from 'commander'
import { DebrosError } from '../../base/index.ts'

export function isThisMachine({ hostname }: URL): boolean {
  return isIPv4(hostname) ? hostname.startsWith('127.') : /^\[::1\]$|(?:^|\.)localhost$/.test(hostname)
}

/** Whether a request to the URL crosses a network unencrypted. */
export function isExposed(url: URL): boolean {
  return /^(?:http|ws):$/.test(url.protocol) && !isThisMachine(url)
}

export function allowHttpOption(): Option {
  return new Option('--allow-http', 'send the key unencrypted to an http URL of another machine')
}

/** Throws `CONFIG_INVALID` if the credential would be exposed on its way to `url`. */
export function checkEncrypted(url: URL | null, credential: string): void {
  if (url === null || !isExposed(url)) return
  const message = `${credential} would travel unencrypted to ${url.host}. Use an https URL, or pass --allow-http on a network that you trust`
  throw new DebrosError('CONFIG_INVALID', message)
}
