type Variables = Readonly<Record<string, string>>

/**
 * The environment variables with which server code finds its database. A pair is left out if `overridden` has its URL,
 * so that the API key is never sent to another database.
 */
export function databaseVariables(
  { url, namespace, apiKey }: Readonly<Record<'url' | 'namespace' | 'apiKey', string>>,
  overridden: Variables = {},
): Variables {
  const pair = (urlName: string, keyName: string, value = url): Variables =>
    urlName in overridden ? {} : { [urlName]: value, [keyName]: apiKey }
  return {
    DEBROS_APP_NAMESPACE: namespace,
    ...pair('DEBROS_APP_URL', 'DEBROS_APP_KEY'),
    ...pair('TURSO_DATABASE_URL', 'TURSO_AUTH_TOKEN'),
    // Generated projects often pass nothing but this URL.
    ...pair('DATABASE_URL', 'DATABASE_AUTH_TOKEN', `${url}?authToken=${encodeURIComponent(apiKey)}`),
  }
}
