/** A program whose member never finishes to drain, so only a second SIGINT ends it. */
import { handleSignals } from 'folkmoot'

const member = {
  drain: () => new Promise<never>(() => undefined),
  leave: async () => undefined,
  shutdown: async () => undefined,
}
setInterval(() => undefined, 1_000)
handleSignals(member, { drain: {} })
console.log('ready')
