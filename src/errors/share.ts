/** The error of processes that share a member. */
import { FolkmootError } from './errors.ts'

/**
 * This process cannot use the member that the processes of its share have. The message names the
 * reason, and what helps.
 */
export class ShareFailed extends FolkmootError {
  static override readonly name: string = 'ShareFailed'

  constructor(reason: string, options?: ErrorOptions) {
    super('ERR_SHARE_FAILED', `this process cannot share the member: ${reason}`, options)
  }
}
