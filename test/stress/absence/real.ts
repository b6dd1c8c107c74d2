/** Plays a case with real processes, each in a network namespace of its own. */
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import { inNamespace, type Machine } from '../../support/networks/virtual-network.ts'
import { Calls, freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import { Journal, readHistory } from '../deploy/journal.ts'
import { between, type Machines } from '../network.ts'
import { type Case, INSTANCES, seedOf } from './cases.ts'
import { realFeatures } from './features/index.ts'
import type { Line } from './history.ts'
import type { InstanceFunctions } from './program.ts'
import { perform, type Stage } from './script.ts'
import type { Row } from './verdict.ts'

const MEETING_TIMEOUT_MS = 120_000

export interface Site {
  firewall: Machines
  /** One more than there are instances. */
  hosts: readonly Machine[]
  /** The hosts that are away do not reach it. All hosts reach the database. */
  redis: Machine
  databaseUrl: string
  /** An empty one, for the journals. */
  folder: string
  build: string | undefined
}

interface Forked {
  child: ChildProcess
  calls: Calls<InstanceFunctions>
}

function forkIn({ ip, namespace }: Machine, build: string | undefined): Forked {
  const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath, '--no-warnings']
  const args = build === undefined ? [] : [build]
  const child = fork(new URL('./program.js', import.meta.url), args, {
    execPath,
    execArgv,
    serialization: 'advanced',
  })
  killAtExit(child)
  return { child, calls: new Calls<InstanceFunctions>(child, ip) }
}

function notHere(): never {
  throw new Error('only an instance starts a feature')
}

export async function playCase(
  { firewall, hosts, redis, build, ...site }: Site,
  played: Case,
): Promise<Row[]> {
  const journal = new Journal<Line>(site.folder, 'script')
  const encryptionKeys = [randomBytes(32)]
  const instances: Forked[] = []
  const spares: (Forked & { host: number })[] = []
  const stage: Stage = {
    features: realFeatures({ store: notHere, web: notHere, redisWeb: notHere }),
    write: (line) => journal.write(line.process, line),
    read: () => readHistory<Line>(site.folder),
    prepare(indexes) {
      spares.push(...indexes.map((host) => ({ host, ...forkIn(hosts[host], build) })))
      return Promise.all(spares.map(({ calls }) => calls.ready))
    },
    async start(launch) {
      const { host } = launch
      const { ip } = hosts[host]
      const seeds = instances.flatMap((_, other) => (other === host ? [] : [hosts[other].ip]))
      const index = spares.findIndex((spare) => spare.host === host)
      instances[host] = spares.splice(index, 1)[0]
      const options = { nodeName: `n${host + 1}`, bind: ip, seeds, encryptionKeys, ready: false }
      await instances[host].calls.call('start', { ...site, ...launch, options, ip, redisIp: redis.ip })
    },
    tell: (host, command) => instances[host].calls.call('tell', command),
    kill: (host) => kill(instances[host].child),
    async pause(host) {
      const { child } = instances[host]
      await freeze(child)
      return () => child.kill('SIGCONT')
    },
    separate(indexes) {
      const away = indexes.map((host) => hosts[host])
      firewall.drop('absence', between(away, [redis, ...hosts.filter((host) => !away.includes(host))]))
      return () => firewall.drop('absence', [])
    },
    wait: sleep,
    async meet(indexes) {
      const counts = () => Promise.all(indexes.map((host) => instances[host].calls.call('listed')))
      const isWhole = async () => (await counts()).every((count) => count === INSTANCES)
      await eventually('all instances list each other', isWhole, { within: MEETING_TIMEOUT_MS, every: 250 })
    },
  }
  try {
    return await perform(stage, played, new SeededRandom(seedOf(played)))
  } finally {
    await Promise.all([...instances, ...spares].map(({ child }) => kill(child)))
    journal.close()
  }
}
