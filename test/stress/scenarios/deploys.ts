/** Requests and published messages while processes are replaced and paused, judged by their history. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { History } from '../deploy/history.ts'
import { brokenRules, judge } from '../deploy/rules/index.ts'
import { PATIENCE_MS, type RunOptions, run } from '../deploy/run.ts'
import { STEP_NAMES, type StepName } from '../deploy/steps.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { installPacked } from '../service/packed.ts'

const ROLLING_RESTARTS = 200
/** The other process of a share logs this error after a kill. */
const HOST_KILLED = /the host process \d+ has exited/
const MAX_LOGGED_VIOLATIONS = 3

export const messages: Scenario = {
  name: 'messages',
  title: 'Requests and messages under restarts and pauses',
  about:
    'Four members send numbered requests and messages without a break, while their processes are killed, restarted, drained, frozen, blocked and moved to new ports. Odd seeds use encryption. Unless the seed is a multiple of 3, one member is shared by two processes. `--steps` replaces the duration, and `--package` selects the build.',
  machines: 0,
  needsFirewall: false,
  duration: 60_000,
  play: (pool) =>
    playAndJudge(pool, { steps: shuffledSteps(pool), isRolling: false, hasShare: pool.seed % 3 !== 0 }),
}

export const rolling: Scenario = {
  name: 'rolling',
  title: 'A rolling deploy',
  about: `The processes of three members and a shared one drain and restart in turn, ${ROLLING_RESTARTS} times or as often as \`--steps\` says. Besides the traffic of "messages", they call the owners of keys with \`requestOwner()\`. Odd seeds use encryption. \`--package\` selects the build.`,
  machines: 0,
  needsFirewall: false,
  duration: 600_000,
  hasFixedDuration: true,
  play(pool) {
    const steps = Array.from({ length: pool.steps ?? ROLLING_RESTARTS }, (): StepName => 'drain')
    return playAndJudge(pool, { steps, isRolling: true, hasShare: true })
  },
}

/** Each kind of step occurs once before any occurs again. */
function* shuffledSteps(pool: StressPool): Generator<StepName> {
  const until = pool.end()
  const deck: StepName[] = []
  for (
    let count = 0;
    pool.steps === undefined ? count === 0 || performance.now() < until : count < pool.steps;
    count++
  ) {
    if (deck.length === 0) deck.push(...pool.pickSome(STEP_NAMES, STEP_NAMES.length))
    yield* deck.splice(0, 1)
  }
}

async function playAndJudge(
  pool: StressPool,
  plan: Pick<RunOptions, 'steps' | 'isRolling' | 'hasShare'>,
): Promise<void> {
  const { random, log, seed, record } = pool
  const library = pool.build === undefined ? 'folkmoot' : installPacked(pool.build, pool.folder)
  const folder = join(pool.folder, 'run')
  mkdirSync(folder)
  const hasKeys = seed % 2 === 1
  log(
    `seed ${seed}, ${hasKeys ? 'with' : 'without'} encryption, ${plan.hasShare ? 'with' : 'without'} a share`,
  )
  const { history, error, inTouchAfter } = await run({
    ...plan,
    build: { library },
    folder,
    hasKeys,
    random,
    log,
  })
  const findings = judge(history, plan)
  for (const [rule, { observed, violations }] of findings) {
    const first = violations.sort((a, b) => a.at - b.at).slice(0, MAX_LOGGED_VIOLATIONS)
    for (const { at, text } of first) log(`${rule}, at ${Math.round(at)}: ${text}`)
    const measured = `${violations.length} violations in ${observed}${first.length > 0 ? `: ${first[0].text}` : ''}`
    record.check(rule, measured, violations.length === 0 ? 'met' : 'not met')
  }
  for (const entry of history)
    if (entry.type === 'log' && entry.level === 'error' && !HOST_KILLED.test(entry.text))
      record.errors.push(`${entry.process}: ${entry.text}`)
  if (error !== undefined || brokenRules(findings).length > 0) log(`the history is in ${keep(history, seed)}`)
  if (error !== undefined) throw error
  record.recoveries.push({ bound: PATIENCE_MS, agreedAfter: inTouchAfter, differing: [] })
}

function keep(history: History, seed: number): string {
  const file = join(tmpdir(), `folkmoot-history-${seed}-${process.pid}.jsonl`)
  writeFileSync(file, history.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  return file
}
