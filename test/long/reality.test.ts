/**
 * The simulator compared with reality: the times in which events and deaths become known among
 * sixteen processes, with and without packet loss. The medians may differ by a fifth. It needs
 * root, `ip`, `nft`, `serf`, and a machine that does nothing else.
 */
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import { runInOwnNetwork } from '../../harness/processes/own-network.ts'
import { detection } from '../../harness/simulated/detection.ts'
import { spread } from '../../harness/simulated/spread.ts'
import { longTest } from '../helpers/long-test.ts'
import type { Order, Times } from '../helpers/programs/timed-agents.ts'

const MEMBERS = 16
const EVENTS = 40
const KILLS = 15
const LOSSES = [0, 0.2]
const WITHIN = 0.2

const PROGRAM = fileURLToPath(new URL('../helpers/programs/timed-agents.js', import.meta.url))

function simulated(seed: number, loss: number): Times {
  const eventTimes = spread({ seed, members: MEMBERS, loss, events: 200 })
  const dead = detection({ seed, members: MEMBERS, loss, kills: 200 })
  return {
    eventHalf: Math.round(eventTimes.half),
    eventAll: Math.round(eventTimes.all),
    firstFailed: Math.round(dead.firstFailed),
    allFailed: Math.round(dead.allFailed),
  }
}

async function measured(program: Order['program'], loss: number): Promise<Times> {
  const order: Order = { program, members: MEMBERS, events: EVENTS, deaths: KILLS, loss }
  return JSON.parse(await runInOwnNetwork(PROGRAM, [JSON.stringify(order)]))
}

longTest('simulates the times that real processes take', async (seed) => {
  const found: Record<string, Record<'simulated' | 'folkmoot' | 'serf', Times>> = {}
  const expected = LOSSES.map((loss) => simulated(seed, loss))
  // All run at once, each in its own namespace: 64 processes that mostly wait.
  const runs = LOSSES.map(async (loss, i) => {
    const [folkmoot, serf] = await Promise.all([measured('folkmoot', loss), measured('serf', loss)])
    found[`loss ${loss * 100}%`] = { simulated: expected[i], folkmoot, serf }
  })
  await Promise.all(runs)
  for (const [loss, { simulated: expected, ...others }] of Object.entries(found))
    for (const [program, times] of Object.entries(others))
      for (const [name, value] of Object.entries(times)) {
        const ratio = value / Object.entries(expected).filter(([other]) => other === name)[0][1]
        assert.ok(Math.abs(ratio - 1) <= WITHIN, `${loss}, ${program}, ${name}: ${ratio} of the simulator's`)
      }
  return { members: MEMBERS, events: EVENTS, kills: KILLS, 'medians, ms': found }
})
