/** The memory of the scenario's own process, for scenarios whose members run in it. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { heldBytes } from '../support/processes/process-cost.ts'

/** The bytes that this thread holds after garbage collection. */
export function ownHeldBytes(): number {
  setFlagsFromString('--expose-gc')
  return heldBytes(runInNewContext('gc'))
}
