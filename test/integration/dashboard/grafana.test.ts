/**
 * The dashboard file for Grafana: Prometheus scrapes three agents, and every panel gets
 * an answer from it.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { kill, killAtExit } from '../../support/processes/child-process.ts'
import { SerfAgent } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'
import { folkmootAt } from '../cli/in-process.ts'

interface Panel {
  title: string
  targets: { expr: string }[]
}

const file = join(import.meta.dirname, '..', '..', '..', '..', 'docs', 'reference', 'grafana-dashboard.json')
const { panels }: { panels: Panel[] } = JSON.parse(readFileSync(file, 'utf8'))

const skip = withoutProgram('prometheus')

/** As Grafana fills in the variables for "All". */
const queryOf = (expr: string) =>
  expr.replaceAll(/\$(job|instance)/g, '.*').replaceAll('$__rate_interval', '10s')

const NO_RESULT = '{"data":{"result":[]}}'

test('every panel for Grafana has data from three agents', { skip }, async (t) => {
  const targets: string[] = []
  const start = async (name: string, ...flags: string[]) => {
    const ip = freshIp()
    const http = `${ip}:${await freePort(ip)}`
    targets.push(http)
    const all = [`-http-addr=${http}`, '-event-handler=user:deploy=true', ...flags]
    return SerfAgent.run(t, { program: 'folkmoot', name, ip, flags: all })
  }
  const one = await start('one')
  await Promise.all([start('two', `-join=${one.ip}`), start('three', `-join=${one.ip}`)])

  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-prometheus-'))
  const ip = freshIp()
  const address = `${ip}:${await freePort(ip)}`
  const scrapes = [{ job_name: 'folkmoot', scrape_interval: '1s', static_configs: [{ targets }] }]
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ scrape_configs: scrapes }))
  const prometheus = spawn(
    'prometheus',
    [
      `--config.file=${folder}/config.json`,
      `--storage.tsdb.path=${folder}/data`,
      `--web.listen-address=${address}`,
    ],
    { stdio: 'ignore' },
  )
  killAtExit(prometheus)
  t.after(async () => {
    await kill(prometheus)
    rmSync(folder, { recursive: true, force: true })
  })

  const resultsOf = async (expr: string): Promise<{ value: [number, string] }[]> => {
    const url = `http://${address}/api/v1/query?query=${encodeURIComponent(queryOf(expr))}`
    // Prometheus refuses connections, and then answers 503, until it has started.
    const text = await fetch(url).then(
      (response) => (response.status === 503 ? NO_RESULT : response.text()),
      () => NO_RESULT,
    )
    const answer = JSON.parse(text)
    assert.notEqual(answer.status, 'error', `${expr}: ${answer.error}`)
    return answer.data.result
  }
  await eventually(
    'scrapes of all agents',
    async () => (await resultsOf('folkmoot_connection == 2')).length === 3,
    { within: 60_000, every: 500 },
  )
  for (const { title, targets } of panels) {
    for (const { expr } of targets) {
      const hasNumbers = async () => {
        // Handlers, for one, are only measured when there is something to handle.
        await folkmootAt(one, 'event', 'deploy')
        const results = await resultsOf(expr)
        return results.length > 0 && results.every(({ value: [, text] }) => Number.isFinite(Number(text)))
      }
      await eventually(`${title}: ${expr}`, hasNumbers, { within: 30_000, every: 500 })
    }
  }
  const alive = async () => (await resultsOf(panels[0].targets[0].expr))[0]?.value[1]
  await eventually('three members are alive', async () => (await alive()) === '3')
})
