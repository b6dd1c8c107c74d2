/** The stages of the test suite. A file belongs to the first stage that names the start of its path. */

export const STAGES = {
  /** Needs Node.js alone, like `quick`, but would double its time. */
  slow: [
    'integration/cluster/lifecycle/drain-and-signals.slow.test',
    'integration/docs/examples.slow.test',
    'simulator/campaign/campaign.slow.test',
    'unit/architecture.slow.test',
    'unit/gossip/events/uncounted-losses.slow.test',
    'unit/gossip/push-pull/push-pull.parts.slow.test',
    'unit/links/connection/direct-connection.slow.test',
    'unit/links/ending.drain.slow.test',
    'unit/links/links.bad-peers.slow.test',
    'unit/links/links.lifecycle.slow.test',
    'unit/links/links.losses.slow.test',
    'unit/stores/lead/lead.stores.slow.test',
  ],
  /** `npm test`: needs Node.js alone. */
  quick: [
    'unit/',
    'integration/bench/schedule.quick.test',
    'integration/cluster/membership/killed-process.quick.test',
    'integration/cluster/events/query.quick.test',
    'integration/cluster/lifecycle/start-and-stop.quick.test',
    'integration/dashboard/http-interface.quick.test',
    'integration/dashboard/http2.quick.test',
    'integration/docs/cluster.quick.test',
    'integration/docs/links.quick.test',
    'integration/docs/tables.quick.test',
    'integration/system/graceful-shutdown.quick.test',
    'integration/system/windows-ports.quick.test',
    'integration/agent/answers.quick.test',
    'integration/cli/loading.quick.test',
    'integration/cli/transcripts.quick.test',
    'integration/workers/share/attach.quick.test',
    'simulator/api.quick.test',
    'simulator/gossip/go-tests/',
    'simulator/gossip/membership/healthy-members.quick.test',
    'simulator/protocol.quick.test',
    'stress/deploy/rules.quick.test',
  ],
  /** Virtual time: bound by CPU, and independent of the load. */
  simulator: [
    'simulator/',
    'simulator/fuzz/',
    'integration/bench/counts',
    'integration/bench/usage',
    'tools/mutations/',
  ],
  /** The packed package, its runtimes, and what earlier releases have promised: needs the npm registry. */
  package: [
    'package/package.test',
    'package/client.full.test',
    'package/previous-release.full.test',
    'package/released-',
    'package/runtimes.full.test',
    'package/versions.full.test',
  ],
  /** What only packaging can break, once for a release: package managers, bundlers, frameworks, a fresh clone. */
  toolchains: ['package/'],
  /** The example programs and the recipes of the guides, once for a release: needs what `processes` needs. */
  examples: [
    ...['cache', 'chat', 'endings', 'fastify', 'job', 'rooms', 'run'].map(
      (name) => `integration/docs/examples/${name}.`,
    ),
    'integration/docs/broker-recipes.',
    'integration/docs/recipes.',
    'integration/docs/store-recipes.',
    'integration/socket-io/nest.',
  ],
  /** Windows and macOS, imitated once for a release: needs Wine, the npm registry and root. */
  platforms: ['integration/system/wine.release', 'integration/system/one-address.release'],
  /** The tests of the previous release, once for a release: see previous-release.ts. */
  compatibility: [],
  /** Real processes and timers: needs Serf, Consul, etcd, PostgreSQL, Chromium and root. */
  processes: [''],
} as const satisfies Record<string, readonly string[]>

export type Stage = keyof typeof STAGES

/** These files take long, mostly by waiting for timers, so they start before the others of their stage. */
const LONG_RUNNING = [
  'package/checkout',
  'integration/bench/large-clusters',
  'integration/bench/upgraded-cluster',
  'integration/stores/consul/',
  'stress/',
  'integration/stores/etcd/',
  'integration/stores/postgres/',
  'integration/stores/',
  'integration/agent/go-tests-commands',
  'integration/agent/recorded-rpc',
  'integration/agent/same-output',
  'integration/gossip/networks/',
  'integration/gossip/serf/brief-absences',
  'integration/workers/share/',
  'simulator/planted-bugs/',
  'simulator/campaign/',
  'unit/links/',
  'unit/gossip/',
  'package/versions',
  'integration/docs/',
  'integration/docs/examples/',
  'integration/cluster/lifecycle/drain-and-signals',
]

/** In a release run, these files have deadlines and limits that a machine without spare CPU time misses. */
const ALONE_IN_RELEASE = [
  'integration/bench/upgraded-cluster',
  'integration/stores/consul/lost-server',
  'integration/stores/consul/many-names',
  'integration/stores/etcd/lost-server',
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
