/** Keeps an agent from opening its member or its RPC port to other hosts without a key or a token. */
import { exposureAdvice, isExposed } from '../../options/exposure.ts'
import { isLoopback } from '../../wire/networks.ts'
import type { AgentConfig } from '../config/config.ts'
import { ConfigError } from '../config/config-files.ts'
import { splitHostPort } from '../go/addresses.ts'
import { listenAddress } from './startup-validation.ts'

/** Throws ConfigError. The bind address must have been resolved. */
export async function validateExposure(config: AgentConfig): Promise<void> {
  const { cluster, variableKeys, rpcAddr, rpcAuth } = config
  const { bind, encryptionKeys = variableKeys, keyringFile = '', trustedNetwork = false } = cluster
  if (isExposed({ bindIp: splitHostPort(String(bind)).host, encryptionKeys, keyringFile, trustedNetwork })) {
    const problem = `Without an encryption key, -bind must be a loopback address such as 127.0.0.1, not ${bind}`
    throw new ConfigError(`${problem}. ${exposureAdvice('-trusted-network')}`)
  }
  if (rpcAuth !== '' || trustedNetwork) return
  // The listener reports an invalid address, in the words of Serf.
  const rpc = await listenAddress(rpcAddr).catch(() => undefined)
  if (rpc === undefined || isLoopback(rpc.host)) return
  throw new ConfigError(
    `Anyone who can reach ${rpcAddr} would control this agent. Set rpc_auth in a configuration file, use a loopback address for -rpc-addr, or add -trusted-network`,
  )
}
