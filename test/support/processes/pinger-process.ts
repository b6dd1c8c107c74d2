import { fork } from 'node:child_process'
import { once } from 'node:events'
import { modulePath } from '../checkout.ts'
import type { PingTarget } from '../pinger.ts'
import { killAtExit } from './child-process.ts'
import type { Scope } from './namespaces.ts'

/** Ack times in milliseconds. Missing acks count as infinitely late. */
export interface Acks {
  name: string
  pings: number
  missing: number
  p50: number
  p99: number
  max: number
}

/** Pings these members from another process until `stop()`. */
export async function pingInProcess(t: Scope, members: readonly PingTarget[]) {
  const targets = JSON.stringify(members.map(({ name, address }) => ({ name, address })))
  // JSON has no Infinity.
  const child = fork(modulePath('test/support/programs/pinger.ts'), [targets], { serialization: 'advanced' })
  killAtExit(child)
  t.after(() => child.kill('SIGKILL'))
  await once(child, 'message')
  return {
    async stop(): Promise<Acks[]> {
      child.send('stop')
      const [acks] = await once(child, 'message')
      return acks
    },
  }
}
