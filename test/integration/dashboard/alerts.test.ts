/**
 * The documented alerts and Grafana's panels, evaluated by promtool on real scrapes. `increase()`
 * and `rate()` miss the first increment of a series that does not start at 0.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, test } from 'node:test'
import { objects } from 'folkmoot/objects'
import { memoryStorage } from 'folkmoot/simulator'
import { eventually } from '../../support/eventually.ts'
import { addressOf } from '../../support/local.ts'
import { startMember, tolerantMember } from '../../support/members.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'
import { textOf } from '../docs/pages.ts'
import { PATIENT } from '../links/members.ts'
import { ALERTS, type Expectation, evaluate, scraperOf } from './alerts.ts'

const MIB = 2 ** 20

const { panels }: { panels: { targets?: { expr: string }[] }[] } = JSON.parse(
  textOf('docs/reference/grafana-dashboard.json'),
)
const PANELS = panels
  .flatMap(({ targets = [] }) => targets)
  .map(({ expr }) => expr.replaceAll(/\$(job|instance)/g, '.*').replaceAll('$__rate_interval', '4m'))

/** The values of a label such as `accuser` are not known at the start. Those use `X unless X offset`. */
function selectorsOf(expressions: readonly string[]): string[] {
  const selectors = expressions.flatMap((expr) =>
    [...expr.matchAll(/\b(?:folkmoot|serf|memberlist|agent|runtime)_\w+(?:\{[^}]*\})?/g)]
      .map(([selector]) => selector)
      .filter((selector) => !expr.includes(`${selector} unless ${selector} offset`)),
  )
  assert.ok(selectors.length >= 10)
  return [...new Set(selectors)]
}

const firing = (problem: string) => `ALERTS{alertstate="firing", problem=~"${problem}"}`

describe('alerts and panels', { skip: withoutProgram('promtool') }, () => {
  test('the first crash and the first failed requests raise their alerts', async (t) => {
    const one = await startMember(t, { nodeName: 'one', profile: 'local', threads: undefined })
    const scrape = await scraperOf(one)
    const atStart = await scrape()
    const two = await startMember(t, { nodeName: 'two', profile: 'local' })
    await two.join([addressOf(one)])
    await one.waitFor({ status: 'alive' }, 2)
    const joined = await scrape()
    await Promise.allSettled(Array.from({ length: 50 }, () => one.request('two', 'unknown')))
    await two.shutdown()
    await one.waitFor({ status: 'failed' }, 1)
    // The registry shows a new metric from its second scrape.
    await scrape()
    const crashed = await scrape()
    const selectors = selectorsOf(ALERTS.map(({ expr }) => expr))
    evaluate(
      t,
      [atStart, joined, crashed, crashed],
      [
        ...selectors.map((selector): Expectation => [0, selector, true]),
        ...selectors.map((selector): Expectation => [3, `${selector} unless ${selector} offset 3m`, false]),
        [1, firing('members crash.*|requests fail'), false],
        [3, firing('members crash.*'), true],
        [3, firing('requests fail'), true],
      ],
    )
  })

  test('a failing alarm, a full table and an outage of the storage raise their alerts', async (t) => {
    const one = await tolerantMember(t, { nodeName: 'one' })
    one.on('handler-failed', () => undefined)
    const storage = memoryStorage()
    const timer = {
      initial: { at: 0 },
      methods: { start: (state: { at: number }) => (state.at = Date.now()) },
    }
    const stored = objects(one, 'stored', { ...timer, storage })
    const small = objects(one, 'small', {
      ...timer,
      maxObjects: 1,
      alarmAt: ({ at }) => at,
      alarm: () => assert.fail('the alarm fails'),
    })
    const scrape = await scraperOf(one)
    const atStart = await scrape()

    await small.get('first').start()
    await assert.rejects(small.get('second').start(), { reason: 'full' })
    storage.isDown = true
    const waiting = stored.get('first', PATIENT).start()
    const faulty = await eventually('both gauges', async () => {
      const text = await scrape()
      return text.match(/^folkmoot_objects_(storage_down|overdue_alarms)\{.*\} 1$/gm)?.length === 2
        ? text
        : undefined
    })
    storage.isDown = false
    await waiting
    const problems = ['new keys are refused.*', 'the storage is unavailable', 'alarms fail.*']
    evaluate(
      t,
      [atStart, atStart, faulty, faulty],
      problems.flatMap((problem): Expectation[] => [
        [1, firing(problem), false],
        [3, firing(problem), true],
      ]),
    )
  })

  test('the first refusals and a nearly full memory budget raise their alerts', async (t) => {
    const one = await tolerantMember(t, { nodeName: 'one', messagingMemoryLimit: 32 * MIB })
    const scrape = await scraperOf(one)
    const atStart = await scrape()
    const two = await tolerantMember(t, { nodeName: 'two' })
    await two.join([addressOf(one)])
    one.subscribe('quick', () => 'done')
    await two.request('one', 'quick', '', PATIENT)
    const healthy = await scrape()

    const released = new AbortController()
    t.after(() => released.abort())
    let running = 0
    const hang = async () => {
      running++
      await once(released.signal, 'abort')
    }
    const topics = ['store', 'index']
    for (const topic of topics) one.subscribe(topic, hang, { concurrency: 1 })
    const held = topics.map((topic) => two.request('one', topic, Buffer.alloc(11 * MIB), PATIENT))
    await eventually('both handlers run', () => running === 2)
    let refused = 0
    const request = () =>
      two.request('one', 'store', '', { timeout: 1_500 }).catch(({ reason }) => {
        if (reason === 'full') refused++
      })
    await eventually('50 refusals', async () => {
      await Promise.all(Array.from({ length: 50 }, request))
      return refused >= 50
    })
    const overloaded = await scrape()
    released.abort()
    await Promise.all(held)
    const panels = PANELS.filter((expr) => /requests_refused|handler_wait|memory_utilization/.test(expr))
    assert.equal(panels.length, 3)
    evaluate(
      t,
      [atStart, healthy, overloaded, overloaded, await scrape()],
      [
        [1, firing('.*overloaded.*|.*memory limit'), false],
        [3, firing('.*overloaded.*'), true],
        [3, firing('.*memory limit'), true],
        [4, firing('.*memory limit'), false],
        ...panels.map((expr): Expectation => [3, `(${expr}) > 0`, true]),
      ],
    )
  })

  test('an agent has the series of every panel from its start, or the panel shows new ones', async (t) => {
    const ip = freshIp()
    const http = `${ip}:${await freePort(ip)}`
    const flags = [`-http-addr=${http}`, '-event-handler=user:deploy=true']
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'one', ip, flags })
    const scrape = async () => (await fetch(`http://${http}/metrics`)).text()
    const atStart = await scrape()

    const sender = await startMember(t, { nodeName: 'sender' })
    await sender.join([agent.ip])
    await sender.userEvent('deploy')
    await (await startMember(t, { label: 'other' })).join([agent.ip]).catch(() => undefined)
    const later = await eventually('a handler has run, and a stream was dropped', async () => {
      const text = await scrape()
      return text.includes('agent_invoke') && text.includes('folkmoot_drop') && text
    })
    const newcomers = PANELS.filter((expr) => /agent_invoke|folkmoot_drop/.test(expr))
    evaluate(
      t,
      [atStart, later, later],
      [
        ...selectorsOf(PANELS).map((selector): Expectation => [0, selector, true]),
        ...newcomers.map((expr): Expectation => [2, `(${expr}) > 0`, true]),
      ],
    )
  })
})
