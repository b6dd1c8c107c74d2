/**
 * Address, token and certificates for Consul servers, from options and from the environment
 * variables of Consul's own tools.
 */

export interface ConsulAccess {
  readonly urls: readonly string[]
  readonly token: string
  /** Files to read; empty for none. */
  readonly tokenFile: string
  readonly caFile: string
  readonly certFile: string
  readonly keyFile: string
  /** The name in the server's certificate; empty for that of the URL. */
  readonly serverName: string
}

const DEFAULT_ADDRESS = '127.0.0.1:8500'
/** Strings that Go parses as true. */
const TRUE_VALUES = ['1', 't', 'T', 'TRUE', 'true', 'True']

/** `given` is the option `url`, which takes precedence over CONSUL_HTTP_ADDR. */
export function consulAccess(
  env: Readonly<Record<string, string | undefined>>,
  given: readonly string[] | undefined,
): ConsulAccess {
  const { CONSUL_HTTP_ADDR, CONSUL_HTTP_SSL = '' } = env
  const isSecure = TRUE_VALUES.includes(CONSUL_HTTP_SSL)
  // With CONSUL_HTTP_SSL, Consul's tools use TLS also for an address that begins with http://.
  const fromEnvironment = (CONSUL_HTTP_ADDR || DEFAULT_ADDRESS).replace(
    /^http:/i,
    isSecure ? 'https:' : 'http:',
  )
  const urls = (given ?? [fromEnvironment]).map((address) =>
    /^\w+:\/\//.test(address) ? address : `${isSecure ? 'https' : 'http'}://${address}`,
  )
  return {
    urls,
    token: env.CONSUL_HTTP_TOKEN ?? '',
    tokenFile: env.CONSUL_HTTP_TOKEN_FILE ?? '',
    caFile: env.CONSUL_CACERT ?? '',
    certFile: env.CONSUL_CLIENT_CERT ?? '',
    keyFile: env.CONSUL_CLIENT_KEY ?? '',
    serverName: env.CONSUL_TLS_SERVER_NAME ?? '',
  }
}
