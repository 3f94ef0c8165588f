import type { StartApp } from './messages.ts'

type Variables = Readonly<Record<string, string>>

/** The environment variables of server code. The app's secrets win over those that the node provides. */
export function environmentOf(
  { localGatewayUrl: url, apiKey, namespace, secrets }: StartApp,
  port: number,
): Variables {
  // If a secret points to another database, the API key must not be sent there.
  const database = (urlName: string, keyName: string): Variables =>
    url === undefined || urlName in secrets ? {} : { [urlName]: url, [keyName]: apiKey }
  return {
    PORT: String(port),
    HOST: '127.0.0.1',
    HOSTNAME: 'localhost', // with an IP address, Next.js takes its own rewrites for external ones
    PROTOCOL_HEADER: 'x-forwarded-proto', // SvelteKit assumes HTTPS otherwise
    DEBROS_APP_NAMESPACE: namespace,
    ...database('DEBROS_APP_URL', 'DEBROS_APP_KEY'),
    ...database('DATABASE_URL', 'DATABASE_AUTH_TOKEN'),
    ...database('TURSO_DATABASE_URL', 'TURSO_AUTH_TOKEN'),
    ...secrets,
  }
}
