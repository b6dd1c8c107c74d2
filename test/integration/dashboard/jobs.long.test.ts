/** The incidents of jobs among real processes, as `folkmoot doctor`, the log and the page show them. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { open, withoutBrowser } from './browser.ts'
import type { JobProgram } from './job-program.ts'

const HTML = '<img src=x onerror=alert(1)>번역'
const PATIENT = { within: 120_000, every: 500 }

async function start(t: TestContext, name: string, ...seeds: string[]) {
  const child = fork(new URL('./job-program.js', import.meta.url), [name, ...seeds], {
    silent: true,
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  let log = ''
  child.stderr?.setEncoding('utf8').on('data', (text) => {
    log += text
  })
  const program = new Calls<JobProgram>(child, name)
  await program.ready
  const addresses = await program.call('addresses')
  const doctorPrints = (exit: number, ...lines: RegExp[]) =>
    eventually(
      `doctor prints ${lines}`,
      async () => {
        const result = await folkmootAt(addresses, 'doctor')
        return result.exit === exit && lines.every((line) => line.test(result.stdout)) && result.stdout
      },
      PATIENT,
    )
  const logs = (text: string) => eventually(`the warning ${text}`, () => log.includes(text), PATIENT)
  return { ...addresses, program, doctorPrints, logs }
}

test('tells a batch and the four incidents apart', async (t) => {
  const gateway = await start(t, 'gateway')
  const [one, two] = await Promise.all(['one', 'two'].map((name) => start(t, name, gateway.seed)))
  await Promise.all([one.program.call('work'), two.program.call('work', `${HTML} is down\nok`)])
  await gateway.program.call('sendBatch')
  await gateway.doctorPrints(0, /^warning +jobs +topic "batch": all busy/m)

  for (const topic of ['render', 'report', 'answer', HTML]) await gateway.program.call('keepSending', topic)
  await one.logs('a handler of topic "report" hangs')
  const report = await gateway.doctorPrints(
    1,
    /^problem +jobs +topic "render": all busy/m,
    /^problem +jobs +topic "report": hung handlers/m,
    /^problem +jobs +topic "answer": failing worker: .* on two .* is down\\nok$/m,
    /^problem +jobs +topic "<img .*번역": no worker/m,
  )
  t.diagnostic(report)
  t.diagnostic(await one.doctorPrints(1, /^problem +jobs +topic "report": hung handlers: 1 of 1/m))
  for (const topic of ['render', 'report', 'answer', HTML]) await gateway.logs(`jobs of topic "${topic}"`)

  await t.test('on the page', { skip: withoutBrowser }, async (t) => {
    const page = await open(t, gateway.url)
    const jobs = page.getByRole('region', { name: 'Jobs' })
    const causes = {
      render: 'all busy',
      report: 'hung handlers',
      answer: 'failing worker',
      [HTML]: 'no worker',
    }
    for (const [name, cause] of Object.entries(causes)) {
      const rows = jobs.locator('tbody', { has: page.getByRole('rowheader', { name }) })
      await rows.locator('[data-level=problem] strong', { hasText: cause }).waitFor()
    }
    await jobs.getByRole('cell', { name: '1, and 1 avoided' }).waitFor()
    assert.equal(await jobs.locator('img').count(), 0)
    const ofWorker = await open(t, one.url)
    await ofWorker.getByText('hung handlers').waitFor()
    await ofWorker.getByRole('row', { name: /^report.*1 of 1$/ }).waitFor()
  })
})
