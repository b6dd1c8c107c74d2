/** Two network namespaces with a delay between them. This needs root, `ip`, `tc` and a C compiler. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { kill, killAtExit } from '../../test/support/processes/child-process.ts'
import {
  hasNamespaces,
  inNamespace,
  type Machine,
  NetworkNamespace,
  run,
  type Scope,
  works,
} from '../../test/support/processes/namespaces.ts'

export interface Path {
  roundTripMs: number
  /** The rate in each direction, behind a queue of 50 ms. Unlimited by default. */
  megabitsPerSecond?: number
}

const SOURCE = join(import.meta.dirname, '../../../bench/messaging/delay-line.c')
const PROGRAM = join(import.meta.dirname, 'delay-line')

export function canDelay(): boolean {
  return hasNamespaces() && existsSync('/dev/net/tun') && works('cc', '--version') && works('tc', '-V')
}

/** Returns the two ends of the path. */
export async function longPath(scope: Scope, { roundTripMs, megabitsPerSecond }: Path): Promise<Machine[]> {
  run('cc', ['-O2', '-o', PROGRAM, SOURCE])
  const ends = [1, 2].map((host) => new NetworkNamespace(scope, { ip: `10.9.0.${host}`, ipv6: false }))
  const [command, ...args] = [...inNamespace(ends[0].namespace), PROGRAM, String(roundTripMs * 500)]
  const line = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(line)
  scope.after(() => kill(line))
  await once(line.stdout, 'readable')
  ends[0].configure(`link set end1 netns ${ends[1].namespace}`)
  // At full speed, packets of the usual size would make the delay line the bottleneck.
  const mtu = megabitsPerSecond === undefined ? 60_000 : 1_500
  for (const [i, end] of ends.entries()) {
    end.configure(`addr add ${end.ip}/24 dev end${i}; link set end${i} mtu ${mtu} txqueuelen 10000 up`)
    if (megabitsPerSecond === undefined) continue
    const limit = `qdisc add dev end${i} root tbf rate ${megabitsPerSecond}mbit burst 32k latency 50ms`
    run('tc', ['-n', end.namespace, ...limit.split(' ')])
  }
  return ends
}
