/** The stages of the test suite. A file belongs to the first stage that names the start of its path. */

export const STAGES = {
  /** Needs Node.js alone, like `quick`, but would double its time. */
  slow: [
    'integration/cluster/lifecycle/drain-and-signals.test',
    'integration/docs/examples.test',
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
    'integration/bench/schedule.test',
    'integration/cluster/membership/killed-process.test',
    'integration/cluster/events/query.test',
    'integration/cluster/lifecycle/start-and-stop.test',
    'integration/dashboard/http-interface.test',
    'integration/dashboard/http2.test',
    'integration/docs/cluster.test',
    'integration/docs/links.test',
    'integration/docs/tables.test',
    'integration/system/graceful-shutdown.test',
    'integration/system/windows-ports.test',
    'integration/agent/answers.test',
    'integration/cli/loading.test',
    'integration/cli/transcripts.test',
    'integration/workers/share/attach.test',
    'simulator/api.test',
    'simulator/gossip/go-tests/',
    'simulator/gossip/membership/healthy-members.test',
    'simulator/protocol.test',
    'stress/deploy/rules.test',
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
    'package/client.test',
    'package/previous-release.test',
    'package/released-',
    'package/runtimes.test',
    'package/versions.test',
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
