/**
 * A module that lists folders or computes paths depends on all files, so its tests run again after any
 * change. That is safe, but too costly for these modules. Each entry has the files of the tests and
 * benchmarks that the module reaches without naming them. Update it when the module reaches further ones.
 */

/** These reach only the product, the documentation, temporary files, and files that their callers name. */
const WITHOUT_UNNAMED_INPUTS = [
  'bench/sections/wide.ts',
  'bench/wide/starts.ts',
  'test/integration/docs/api/declarations.ts',
  'test/integration/docs/examples/instances.ts',
  'test/integration/docs/examples/programs.ts',
  'test/integration/docs/examples/run.release.test.ts',
  'test/integration/docs/examples/types.full.test.ts',
  'test/integration/docs/pages.ts',
  'test/integration/stores/competitor.ts',
  'test/integration/workers/share/faults.full.test.ts',
  'test/integration/workers/share/old-counters.release.test.ts',
  'test/integration/workers/share/reloads.ts',
  'test/integration/workers/share/rendezvous.full.test.ts',
  'test/package/bundlers.release.test.ts',
  'test/package/dockerfile.release.test.ts',
  'test/package/git-urls.release.test.ts',
  'test/package/hosts.release.test.ts',
  'test/package/installations.ts',
  'test/package/package.test.ts',
  'test/package/previous-release.full.test.ts',
  'test/package/stops.full.test.ts',
  'test/stress/pool-members.ts',
  'test/stress/service/packed.ts',
  'test/support/checkout.ts',
  'test/support/measured/packed.ts',
  'test/support/processes/serf-agent.ts',
  'test/support/processes/sharing-process.ts',
  'test/support/programs/mounted-files.ts',
  'test/support/servers/store-program.ts',
  'test/tools/comparison/builds.ts',
  'test/tools/mutations/replacement.ts',
]

export const UNNAMED_INPUTS = new Map<string, readonly RegExp[]>([
  ...WITHOUT_UNNAMED_INPUTS.map((file): [string, RegExp[]] => [file, []]),
  ['test/integration/cluster/membership/many-members.full.test.ts', [/^test\/support\/programs\//]],
  ['test/integration/stored-data/agent-files.test.ts', [/^test\/integration\/stored-data\//]],
  ['test/integration/stored-data/member-files.test.ts', [/^test\/integration\/stored-data\//]],
  ['test/integration/system/one-address.release.test.ts', [/^test\/unit\/workers\//, /\.quick\.test\.ts$/]],
  ['test/integration/system/wine.release.test.ts', [/^test\/unit\//]],
  ['test/package/checkout.release.test.ts', [/cluster\/lifecycle\/start-and-stop/]],
  ['test/tools/comparison/simulated/rows.ts', [/^test\/tools\/comparison\//]],
])
