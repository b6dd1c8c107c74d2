/**
 * Prepares the network for a scenario, has a process play it there, and clears up whatever happens.
 */
import { fork, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { hasFirewalls, inNamespace, VirtualNetwork } from '../support/networks/virtual-network.ts'
import { killAtExit } from '../support/processes/child-process.ts'
import { serfVersion } from '../support/report/machine.ts'
import type { Prepared } from './network.ts'
import type { Scenario, SizeOrder } from './pool.ts'
import type { ScenarioResult } from './report.ts'
import type { PlayOrder } from './scenario-process.ts'

const PROGRAM = fileURLToPath(new URL('./scenario-process.js', import.meta.url))
/**
 * What a scenario may take beside its faults: to begin, to recover, to end. Rounds of faults and
 * recoveries may double it.
 */
const MORE_TIME = 240_000
const MAX_STEP_MS = 20_000
const TIME_TO_CLEAR_UP = 5_000

export interface PlayOptions {
  seed: number
  /** How long the faults last, in milliseconds, for scenarios that leave it open. */
  duration: number | undefined
  /** The number of faults, for scenarios that count them. */
  steps?: number | undefined
  size?: SizeOrder | undefined
  /** Namespaces with a firewall, or the loopback of this machine. */
  network: 'namespaces' | 'loopback'
  /** A built checkout, for scenarios that run the packed package. Default: the compiled sources. */
  build?: string | undefined
}

export const networkHere: PlayOptions['network'] = hasFirewalls ? 'namespaces' : 'loopback'

/** Gives undefined if the scenario needs a firewall and has none. */
export async function play(
  scenario: Scenario,
  { seed, duration, steps, size, network, build }: PlayOptions,
): Promise<ScenarioResult | undefined> {
  const { name, needsFirewall, usesHostNetwork, machines, hasFixedDuration } = scenario
  if (needsFirewall && network === 'loopback') return undefined
  const ends: (() => unknown)[] = []
  const end = () => {
    for (const one of ends.splice(0).reverse()) one()
  }
  process.once('exit', end)
  try {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-stress-'))
    ends.push(() => rmSync(folder, { recursive: true, force: true }))
    const prepared =
      network === 'namespaces' && !usesHostNetwork
        ? prepare(machines, ends)
        : { own: '', machines: [], bridge: '' }
    return await playInProcess(
      {
        name,
        seed,
        duration: hasFixedDuration ? scenario.duration : (duration ?? scenario.duration),
        steps,
        size,
        folder,
        build,
        hasSerf: serfVersion() !== undefined,
        ...prepared,
      },
      prepared.bridge,
      scenario.timesAt?.(size, duration ?? scenario.duration).longestMs ?? 0,
    )
  } finally {
    end()
    process.off('exit', end)
  }
}

function prepare(count: number, ends: (() => unknown)[]): Prepared & { bridge: string } {
  const network = new VirtualNetwork({ after: (end) => ends.push(end) })
  const machines = Array.from({ length: count }, () => network.add()).map(({ namespace, ip }) => ({
    namespace,
    ip,
  }))
  const { namespace: bridge, ip: own } = network.bridge
  ends.push(() => {
    for (const namespace of [bridge, ...machines.map((machine) => machine.namespace)]) killAllIn(namespace)
  })
  return { own, machines, bridge }
}

/** The process of the scenario may have been killed before it could end its members. */
function killAllIn(namespace: string): void {
  const { stdout } = spawnSync('ip', ['netns', 'pids', namespace], { encoding: 'utf8' })
  for (const pid of stdout.split('\n').filter(Boolean)) {
    try {
      process.kill(Number(pid), 'SIGKILL')
    } catch {
      // It ended meanwhile.
    }
  }
}

function playInProcess(order: PlayOrder, namespace: string, extraMs: number): Promise<ScenarioResult> {
  const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath]
  const child = fork(PROGRAM, [], { execPath, execArgv })
  killAtExit(child)
  return new Promise((resolve) => {
    const fail = (why: string) => {
      const verdicts = [{ aim: 'it is played to its end', measured: why, verdict: 'not met' } as const]
      const { name, seed, duration } = order
      resolve({ name, seed, seconds: duration / 1000, verdicts, numbers: {}, memory: [] })
    }
    const timeout = setTimeout(
      () => {
        child.kill('SIGTERM')
        setTimeout(() => child.kill('SIGKILL'), TIME_TO_CLEAR_UP).unref()
        fail('it did not end by itself')
      },
      2 * order.duration + (order.steps ?? 0) * MAX_STEP_MS + MORE_TIME + extraMs,
    )
    let result: ScenarioResult | undefined
    child.once('message', (message: ScenarioResult) => {
      result = message
    })
    child.once('exit', (code) => {
      clearTimeout(timeout)
      if (result === undefined) fail(`its process ended with status ${code}`)
      else resolve(result)
    })
    child.send(order)
  })
}
