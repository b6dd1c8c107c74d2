/** The clusters in which same-api.long.test.ts plays its table. All members run in the test's process. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { type Faults, plant } from '../../../support/faults/faults.ts'
import { addressOf, folderOf } from '../../../support/local.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { freeAddress, startLocal } from './local-members.ts'

export const KINDS = ['own member', 'attached', 'attached after a hand-over'] as const
export type Kind = (typeof KINDS)[number]

/** The names of subjects are this word and a number, since faults are planted by name. */
export const SUBJECT = 'subject'
export const STALL_MS = 400
/** Otherwise pings decide a name conflict, and on a busy machine the owner can miss one. */
const NO_RECLAIM = { deadNodeReclaimTime: 0 }
/** A snapshot is rewritten when it grows beyond this. */
const SNAPSHOT_REWRITE_BYTES = 131_072

export interface Scene {
  /** The subject of the test, with its name and options. */
  readonly cluster: Cluster
  readonly subject: string
  readonly options: ClusterOptions
  /** The process that runs the subject's member. */
  readonly host: Cluster
  /** Another member, with the tag `role: 'db'`. */
  readonly peer: Cluster
  /** Crashes the actors of the subject's member. */
  readonly faults: Faults
}

export interface Stage extends Scene {
  /** Starts one more member, which has not joined yet. It is shut down after the row. */
  start(nodeName: string, options?: ClusterOptions): Promise<Cluster>
  /** Starts a member with a new name that joins the subject, and leaves after the row. */
  visitor(options?: ClusterOptions): Promise<Cluster>
}

let lastNumber = 0

async function sceneOf(t: TestContext, kind: Kind, given: ClusterOptions, joins: boolean): Promise<Scene> {
  const subject = `${SUBJECT}-${++lastNumber}`
  const share = kind === 'own member' ? {} : { share: folderOf(t, 'share-') }
  const options = { nodeName: subject, tags: { role: 'web' }, ...NO_RECLAIM, ...share, ...given }
  const faults = plant(subject)
  const peer = await startLocal(t, { nodeName: 'peer', tags: { role: 'db' }, ...NO_RECLAIM })
  const first = await startLocal(t, options)
  if (joins) await first.join([addressOf(peer)])
  const host = kind === 'attached after a hand-over' ? await startLocal(t, options) : first
  if (host !== first) {
    await first.shutdown()
    await host.stats()
  }
  const cluster = kind === 'own member' ? first : await startLocal(t, options)
  if (joins) await eventually('the subject has joined', () => cluster.connection === 'joined')
  return { cluster, subject, options, host, peer, faults }
}

/** The subject has joined the peer. Its snapshot is nearly long enough to be rewritten. */
export function joinedScene(t: TestContext, kind: Kind): Promise<Scene> {
  const snapshotPath = join(folderOf(t), 'snapshot')
  const line = 'clock: 1\n'
  writeFileSync(snapshotPath, line.repeat((SNAPSHOT_REWRITE_BYTES - 4_000) / line.length))
  const admit = { namePrefixes: [SUBJECT, 'peer', 'visitor'] }
  return sceneOf(
    t,
    kind,
    {
      threads: 'one',
      queryTimeoutMult: 100,
      snapshotPath,
      admit,
      hostStall: { after: STALL_MS, action: 'report' },
    },
    true,
  )
}

/** A subject that can be ended without harm to `joined`: another process of its share, if it has one. */
export async function endingScene(t: TestContext, kind: Kind, joined: Scene): Promise<Scene> {
  if (kind === 'own member') return sceneOf(t, kind, {}, true)
  return { ...joined, cluster: await startLocal(t, joined.options) }
}

/** The subject keeps trying a seed at which nobody listens. */
export async function aloneScene(t: TestContext, kind: Kind): Promise<Scene> {
  const rejoin = { minInterval: 200, maxInterval: 500 }
  // Without a logger, the failed joins would be process warnings.
  const ignore = () => undefined
  const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
  return sceneOf(t, kind, { seeds: [await freeAddress()], rejoin, logger }, false)
}

export function stageOf(t: TestContext, scene: Scene): Stage {
  // Members gossip to the dead, so a port that another cluster reuses would merge the two.
  const start = (nodeName: string, options?: ClusterOptions) =>
    startLocal(t, { nodeName, bind: `${freshIp()}:0`, ...NO_RECLAIM, ...options })
  const visitor = async (options?: ClusterOptions) => {
    const name = `visitor-${++lastNumber}`
    let other: Cluster | undefined
    // Before the shutdown that `start` registers.
    t.after(() => other?.[Symbol.asyncDispose]())
    other = await start(name, options)
    await other.join([addressOf(scene.cluster)])
    await scene.cluster.waitFor({ name }, 1)
    return other
  }
  return { ...scene, start, visitor }
}
