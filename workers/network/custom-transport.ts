/**
 * Loads a custom transport from its module, in the thread of the actor that uses it, before that
 * actor binds its sockets.
 */
import type { Transport } from '../../src/mail/transport.ts'
import type { TransportModule } from '../../src/options/threads.ts'
import { messageOf } from '../../src/util/error-text.ts'

/** Code of a `Bound` if the transport could not be loaded, and nothing was bound. */
export const BAD_TRANSPORT = 'BAD_TRANSPORT'

/**
 * The transport of the module; undefined if the option names none. Rejects with the code
 * BAD_TRANSPORT and the reason.
 */
export async function loadTransport(named: TransportModule | undefined): Promise<Transport | undefined> {
  if (named === undefined) return undefined
  const name = named.export ?? 'default'
  try {
    const loaded: unknown = await import(named.module)
    const transport: unknown =
      typeof loaded === 'object' && loaded !== null ? Reflect.get(loaded, name) : undefined
    if (isTransport(transport)) return transport
  } catch (error) {
    throw refusal(messageOf(error))
  }
  throw refusal(`its export ${name} is not an object with the functions packets and streams`)
}

function refusal(message: string): Error {
  return Object.assign(new Error(message), { code: BAD_TRANSPORT })
}

function isTransport(value: unknown): value is Transport {
  if (typeof value !== 'object' || value === null) return false
  return ['packets', 'streams'].every((name) => typeof Reflect.get(value, name) === 'function')
}
