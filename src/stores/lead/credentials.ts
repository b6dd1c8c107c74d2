/**
 * Requests with a token that changes. One that the store does not know any more is replaced, and
 * the request is sent again.
 */
import { StoreUnavailable } from '../../errors/stores.ts'
import { Unauthenticated } from './answers.ts'
import type { AskStore, Authorization } from './requests.ts'

export interface Credentials {
  obtain(): Promise<Authorization>
  /** Replacements for credentials that were rejected. Undefined if there are none. */
  renew(refused: Authorization): Promise<Authorization | undefined>
}

export const NO_CREDENTIALS: Credentials = {
  obtain: async () => ({}),
  renew: async () => undefined,
}

export function withCredentials(store: string, ask: AskStore, credentials: Credentials): AskStore {
  return async (request) => {
    const authorization = await credentials.obtain()
    try {
      return await ask({ ...request, authorization })
    } catch (error) {
      if (!(error instanceof Unauthenticated)) throw error
      const renewed = await credentials.renew(authorization)
      if (renewed === undefined) throw error.refusal
      return ask({ ...request, authorization: renewed }).catch((second: unknown) => {
        if (!(second instanceof Unauthenticated)) throw second
        // Users have changed again meanwhile, or the new token is not known everywhere yet.
        throw new StoreUnavailable(store, [{ url: request.path, error: second.message }])
      })
    }
  }
}
