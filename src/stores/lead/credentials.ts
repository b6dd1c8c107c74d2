/**
 * Adds a token to each request. If the store rejects the token as invalid, the request is repeated
 * once with a new one.
 */
import { StoreUnavailable } from '../../errors/stores.ts'
import { Unauthenticated } from './answers.ts'
import type { AskStore, Authorization, StoreRequest } from './requests.ts'
import type { Rotation } from './rotation.ts'

export interface Credentials {
  obtain(): Promise<Authorization>
  /** Replacements for credentials that were rejected. Undefined if there are none. */
  renew(refused: Authorization, dropsToken?: boolean): Promise<Authorization | undefined>
}

export const NO_CREDENTIALS: Credentials = {
  obtain: async () => ({}),
  renew: async () => undefined,
}

/** `rotation` is for a token that the application provides. Credentials that log in report to their own. */
export function withCredentials(
  store: string,
  ask: AskStore,
  credentials: Credentials,
  rotation?: Rotation,
): AskStore {
  const askWith = async (request: StoreRequest, authorization: Authorization) => {
    const answer = await ask({ ...request, authorization })
    // A long poll shows only that the token was valid when it began.
    if (request.waits !== true) rotation?.onAccepted()
    return answer
  }
  return async (request) => {
    const authorization = await credentials.obtain()
    try {
      return await askWith(request, authorization)
    } catch (error) {
      if (!(error instanceof Unauthenticated)) throw error
      const renewed = await credentials.renew(authorization, request.dropsRefusedToken)
      if (renewed === undefined) throw rotation?.onRefused(error.refusal) ?? error.refusal
      return askWith(request, renewed).catch((second: unknown) => {
        if (!(second instanceof Unauthenticated)) throw second
        // The store's users have changed again, or the new token has not reached all servers yet.
        throw new StoreUnavailable(store, [{ url: request.path, error: second.message }])
      })
    }
  }
}
