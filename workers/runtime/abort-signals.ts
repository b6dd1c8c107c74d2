/** `AbortSignal`s that end many calls, as a server ends all of its own when it shuts down. */
import { defaultMaxListeners, getMaxListeners, setMaxListeners } from 'node:events'

const MAX_LISTENERS = 65_536

/** Before version 24, Node takes eleven calls that end with one signal for a leak. */
export function allowManyCalls(signal: AbortSignal | undefined): void {
  if (signal instanceof AbortSignal && getMaxListeners(signal) === defaultMaxListeners)
    setMaxListeners(MAX_LISTENERS, signal)
}
