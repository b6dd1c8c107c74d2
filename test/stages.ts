/** The stages of the test suite. A file belongs to the first stage that names the start of its path. */

export const STAGES = {
  /** Needs Node.js alone, like `quick`, but would double its time. */
  slow: [
    'cluster/lifecycle/drain-and-signals.test',
    'docs/examples.test',
    'simulator/campaign/campaign.test',
    'unit/architecture.test',
    'unit/gossip/events/uncounted-losses.test',
    'unit/gossip/push-pull/push-pull.parts.test',
    'unit/links/connection/direct-connection.test',
    'unit/links/ending.drain.test',
    'unit/links/links.bad-peers.test',
    'unit/links/links.lifecycle.test',
    'unit/links/links.losses.test',
    'unit/stores/lead/lead.stores.test',
  ],
  /** `npm test`: needs Node.js alone. */
  quick: [
    'unit/',
    'bench/schedule.test',
    'cluster/membership/killed-process.test',
    'cluster/events/query.test',
    'cluster/lifecycle/start-and-stop.test',
    'dashboard/http-interface.test',
    'dashboard/http2.test',
    'docs/cluster.test',
    'docs/links.test',
    'docs/tables.test',
    'platforms/graceful-shutdown.test',
    'platforms/windows-ports.test',
    'agent/answers.test',
    'cli/loading.test',
    'cli/transcripts.test',
    'share/attach.test',
    'simulator/api.test',
    'simulator/go-tests/',
    'simulator/membership/healthy-members.test',
    'simulator/protocol.test',
    'stress/deploy/rules.test',
  ],
  /** Virtual time: bound by CPU, and independent of the load. */
  simulator: ['simulator/', 'fuzz/', 'bench/counts', 'bench/usage', 'mutations/'],
  /** The packed package, its runtimes, and what earlier releases have promised: needs the npm registry. */
  package: [
    'packaging/package.test',
    'packaging/client.test',
    'packaging/previous-release.test',
    'packaging/released-',
    'packaging/runtimes.test',
    'packaging/versions.test',
  ],
  /** What only packaging can break, once for a release: package managers, bundlers, frameworks, a fresh clone. */
  toolchains: ['packaging/'],
  /** The example programs and the recipes of the guides, once for a release: needs what `processes` needs. */
  examples: [
    ...['cache', 'chat', 'endings', 'fastify', 'job', 'rooms', 'run'].map((name) => `examples/${name}.`),
    'docs/broker-recipes.',
    'docs/recipes.',
    'docs/store-recipes.',
    'socket-io/nest.',
  ],
  /** Windows and macOS, imitated once for a release: needs Wine, the npm registry and root. */
  platforms: ['platforms/wine.release', 'platforms/one-address.release'],
  /** The tests of the previous release, once for a release: see previous-release.ts. */
  compatibility: [],
  /** Real processes and timers: needs Serf, Consul, etcd, PostgreSQL, Chromium and root. */
  processes: [''],
} as const satisfies Record<string, readonly string[]>

export type Stage = keyof typeof STAGES

/** These files take long, mostly by waiting for timers, so they start before the others of their stage. */
const LONG_RUNNING = [
  'packaging/checkout',
  'bench/large-clusters',
  'bench/upgraded-cluster',
  'consul/',
  'stress/',
  'etcd/',
  'postgres/',
  'stores/',
  'agent/go-tests-commands',
  'agent/recorded-rpc',
  'agent/same-output',
  'networks/',
  'serf/brief-absences',
  'share/',
  'simulator/planted-bugs/',
  'simulator/campaign/',
  'unit/links/',
  'unit/gossip/',
  'packaging/versions',
  'docs/',
  'examples/',
  'cluster/lifecycle/drain-and-signals',
]

/** In a release run, these files have deadlines and limits that a machine without spare CPU time misses. */
const ALONE_IN_RELEASE = [
  'bench/upgraded-cluster',
  'consul/lost-server',
  'consul/many-names',
  'etcd/lost-server',
]

export function isStage(name: string): name is Stage {
  return Object.hasOwn(STAGES, name)
}

/** `file` is relative to `test/`, with forward slashes. */
export function stageOf(file: string): Stage | undefined {
  return Object.keys(STAGES)
    .filter(isStage)
    .find((stage) => STAGES[stage].some((start) => file.startsWith(start)))
}

export function isLongRunning(file: string): boolean {
  return LONG_RUNNING.some((start) => file.startsWith(start))
}

/** Only `npm run test:release` runs these files. */
export function isForRelease(file: string): boolean {
  return file.includes('.release.test.')
}

export function runsAloneInRelease(file: string): boolean {
  return ALONE_IN_RELEASE.some((start) => file.startsWith(start))
}
