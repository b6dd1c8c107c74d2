/** Scenarios that run tests which take too long for each release. Only `--only` selects them. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { dirname } from 'node:path'
import { NODE_LINES, nodeBinary } from '../../package/installations.ts'
import { checkout, modulePath } from '../../support/checkout.ts'
import { killAtExit } from '../../support/processes/child-process.ts'
import type { Scenario, StressPool } from '../pool.ts'

const RUNNER = modulePath('test/tools/runner/run.ts')
const SEEDED_TESTS = [
  ...['links/link-guarantees', 'links/job-guarantees', 'presence/guarantees', 'objects/guarantees'],
  'gossip/event-guarantee/histories',
].map((name) => `simulator/${name}`)
/** With a time limit instead, a repetition could miss the seed that has failed. */
const DEFAULT_SEED_ROUNDS = 12
const SEEDS_PER_ROUND = 10_000

interface TestRun {
  aim: string
  args: readonly string[]
  env?: NodeJS.ProcessEnv
  node?: string
}

async function check({ record }: StressPool, { aim, args, env, node = process.execPath }: TestRun) {
  record.hasFaults = false
  const child = spawn(node, args, {
    cwd: checkout,
    // As in CI, a missing program fails a test, and the tests of the public API run on the bundle.
    env: { ...process.env, CI: 'true', PATH: `${dirname(node)}:${process.env.PATH}`, ...env },
    stdio: ['ignore', process.stderr, process.stderr],
  })
  killAtExit(child)
  const [status, signal] = await once(child, 'exit')
  record.check(aim, `the tests ended with ${signal ?? `status ${status}`}`, status === 0 ? 'met' : 'not met')
}

/** Runs these files of `test/stress/suites/`. */
function playFiles(aim: string, ...names: string[]): Scenario['play'] {
  const files = names.map((name) => modulePath(`test/stress/suites/${name}.ts`))
  const args = ['--test', '--test-reporter=spec', `--test-concurrency=${files.length}`, ...files]
  return (pool) => check(pool, { aim, args })
}

async function playSeeds(pool: StressPool): Promise<void> {
  for (let round = 0; round < (pool.steps ?? DEFAULT_SEED_ROUNDS); round++) {
    const SEED = String(pool.seed + round * SEEDS_PER_ROUND)
    await check(pool, {
      aim: `the guarantees hold with SEED=${SEED}`,
      args: [RUNNER, ...SEEDED_TESTS],
      env: { SEED },
    })
  }
}

async function playMatrices(pool: StressPool): Promise<void> {
  const args = [RUNNER, '--stage', 'quick,standard,long']
  await check(pool, { aim: 'each test passes with all its variants', args, env: { FULL_MATRIX: 'true' } })
}

async function playNodeLines(pool: StressPool): Promise<void> {
  for (const line of NODE_LINES) {
    const stages = line === NODE_LINES[0] ? 'quick,standard' : 'quick'
    const node = await nodeBinary(line)
    await check(pool, { aim: `the tests pass on Node.js ${line}`, args: [RUNNER, '--stage', stages], node })
  }
}

function suite(
  name: string,
  minutes: number,
  title: string,
  about: string,
  play: Scenario['play'],
): Scenario {
  const duration = minutes * 60_000
  const needs = { machines: 0, needsFirewall: false, usesHostNetwork: true } as const
  return { name, title, about, duration, hasFixedDuration: true, ...needs, play }
}

export const SUITES: readonly Scenario[] = [
  suite(
    'seeds',
    20,
    'Further seeds',
    `The seeded tests of links, jobs, presence, objects and user events, with ${DEFAULT_SEED_ROUNDS} further seeds or \`--steps N\`.`,
    playSeeds,
  ),
  suite(
    'campaign',
    5,
    'The whole campaign of membership',
    'Scenarios of random faults in the simulator, on all cores.',
    playFiles('all invariants hold', 'campaign'),
  ),
  suite(
    'planted',
    10,
    'Planted bugs',
    'Plants each bug of `test/simulator/planted-bugs/` in the simulator.',
    playFiles('a rule finds each planted bug', 'planted-bugs', 'planted-bugs-continued'),
  ),
  suite(
    'soaks',
    15,
    'Each soak test for a short time',
    'It judges neither slow leaks nor rules that depend on speed. It needs root, Serf and PostgreSQL.',
    playFiles('each scenario meets its rules', 'short-runs'),
  ),
  suite(
    'matrices',
    240,
    'The full matrices',
    'Every test file with all its variants, sizes and durations. It needs the programs that `.ci/run` installs.',
    playMatrices,
  ),
  suite(
    'nodes',
    25,
    'The other lines of Node.js',
    'The tests of `npm test` on each supported line, and all without `.long` on the oldest.',
    playNodeLines,
  ),
  suite(
    'wine',
    10,
    'Node.js for Windows',
    "A Windows checkout under Wine. It needs Debian's packages wine, wine64 and binutils.",
    playFiles('the commands work under Wine', 'wine'),
  ),
]
