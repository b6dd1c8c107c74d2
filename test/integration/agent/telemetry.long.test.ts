/**
 * The metrics of the agent: as statsd and statsite receive them, in the dump on SIGUSR1, and as a
 * parser of Prometheus reads them.
 */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import parsePrometheus from 'parse-prometheus-text-format'
import { parseHandler } from '../../../src/agent/event-filters.ts'
import { AgentMetrics } from '../../../src/agent/metrics/agent-metrics.ts'
import { SinkMetrics } from '../../../src/agent/metrics/sink-metrics.ts'
import { packets, sinkLines } from '../../../src/agent/metrics/statsd.ts'
import type { Metric } from '../../../src/metrics/metrics.ts'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { SerfAgent, withoutSerf } from '../../support/processes/serf-agent.ts'
import { checkPrometheusText, withoutPromtool } from '../../support/promtool.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

const WAIT = { within: 40_000 }

function configFile(settings: Record<string, unknown>): string {
  const file = join(temporaryFolder('folkmoot-telemetry-'), 'a.json')
  writeFileSync(file, JSON.stringify(settings))
  return file
}

const LINE = /^serf-agent\.[^\s:|@]+:-?\d+\.\d{6}\|(c|g|ms)$/

/** All values of one metric. */
function valuesOf(lines: readonly string[], name: string): number[] {
  return lines
    .filter((line) => line.startsWith(`serf-agent.${name}:`))
    .map((line) => Number(/:([\d.]+)\|/.exec(line)?.[1]))
}
const sum = (values: readonly number[]) => values.reduce((all, value) => all + value, 0)

describe('telemetry', { concurrency: 2 }, () => {
  test('sends the same metrics to statsd and to statsite', async (t) => {
    const udp = createSocket('udp4')
    udp.bind(0, freshIp())
    await once(udp, 'listening')
    t.after(() => udp.close())
    const byUdp: string[] = []
    let largest = 0
    udp.on('message', (packet: Buffer) => {
      largest = Math.max(largest, packet.length)
      byUdp.push(...packet.toString().trimEnd().split('\n'))
    })
    const tcp = createServer((socket) =>
      socket.setEncoding('utf8').on('data', (text: string) => (streamed += text)),
    )
    let streamed = ''
    tcp.listen(0, '127.0.0.1')
    await once(tcp, 'listening')
    t.after(() => tcp.close())
    const portOf = (address: string | AddressInfo | null) => (typeof address === 'object' ? address?.port : 0)
    const settings = {
      statsd_addr: `${udp.address().address}:${udp.address().port}`,
      statsite_addr: `localhost:${portOf(tcp.address())}`,
      event_handlers: ['user=sleep 0.3; exit 0'],
    }
    const agent = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n1',
      flags: [`-config-file=${configFile(settings)}`],
    })
    for (let i = 0; i < 3; i++)
      assert.equal((await folkmootAt(agent, 'event', '-coalesce=false', 'x:y z')).exit, 0)
    const byTcp = () => streamed.split('\n').slice(0, -1)
    const script = 'agent.invoke.sleep_0.3;_exit_0'
    for (const lines of [() => byUdp, byTcp]) {
      // A report can be split into several packets.
      const totals = {
        'serf.events': 3,
        'serf.events.x_y_z': 3,
        'agent.ipc.accept': 3,
        'agent.ipc.command': 6,
      }
      for (const [name, total] of Object.entries(totals))
        await eventually(`${name} is ${total}`, () => sum(valuesOf(lines(), name)) === total, WAIT)
      const [alive, bytes] = ['memberlist.node.instances.alive', 'runtime.sys_bytes'].map(
        (name) => `${hostname()}.${name}`,
      )
      for (const name of [script, alive, bytes])
        await eventually(name, () => valuesOf(lines(), name).length > 0, WAIT)
      for (const line of lines()) assert.match(line, LINE)
      for (const took of valuesOf(lines(), script)) assert.ok(took >= 300 && took < 30_000, `${took} ms`)
      assert.equal(valuesOf(lines(), alive)[0], 1)
      assert.ok(valuesOf(lines(), bytes)[0] > 1e6)
    }
    assert.ok(largest > 0 && largest <= 1_400, `a packet of ${largest} bytes`)
  })

  test('keeps running when statsite does not read, or starts late', async (t) => {
    const silent = createServer((socket) => socket.pause())
    silent.listen(0, '127.0.0.1')
    t.after(() => silent.close())
    await once(silent, 'listening')
    const address = silent.address()
    const sinkPort = typeof address === 'object' && address !== null ? address.port : 0
    const ip = freshIp()
    const port = await freePort(ip)
    const [slow, withoutReceiver] = await Promise.all([
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n1',
        flags: [`-config-file=${configFile({ statsite_addr: `127.0.0.1:${sinkPort}` })}`],
      }),
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n2',
        flags: [
          `-config-file=${configFile({ statsite_addr: `${ip}:${port}`, statsd_addr: 'no@host:8125' })}`,
        ],
      }),
    ])
    for (const agent of [slow, withoutReceiver])
      assert.match((await folkmootAt(agent, 'members')).stdout, /alive/)
    let received = ''
    const late = createServer((socket) => socket.on('data', (bytes) => (received += bytes.toString())))
    late.listen(port, ip)
    t.after(() => late.close())
    await eventually('lines for who came late', () => received.includes('|g\n'), WAIT)
    for (const agent of [slow, withoutReceiver]) {
      agent.child.kill('SIGINT')
      assert.equal(await agent.ended(), 0)
    }
  })

  test('keeps running with an invalid address of statsd or statsite, as Serf does', async (t) => {
    const file = configFile({ statsd_addr: '127.0.0.1:0', statsite_addr: '127.0.0.1:99999' })
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-config-file=${file}`] })
    await agent.prints('[ERR] agent: statsd_addr is ignored: ')
    await agent.prints('[ERR] agent: statsite_addr is ignored: address 99999: invalid port')
    assert.equal((await folkmootAt(agent, 'members')).exit, 0)
  })

  /** The form of a line in the dump: numbers are «0», and times are «T». */
  function formOf(line: string): string {
    return line
      .replace(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)?/g, 'T')
      .replace(/m=\+\d+\.\d{9}/, 'M')
      .replace(/'[^']*'/, "'N'")
      .replace(/-?\d+\.\d{3}\b/g, '0.000')
      .replace(/Count: \d+/, 'Count: 0')
  }

  test('writes the same dump as a Serf agent on SIGUSR1', {
    skip: withoutSerf,
  }, async (t) => {
    const handler = '-event-handler=user=true'
    const [ours, real] = await Promise.all([
      SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [handler] }),
      SerfAgent.run(t, { program: 'serf', name: 'n2', flags: [handler] }),
    ])
    const [ourDump, realDump] = [ours, real].map((agent) => {
      let text = ''
      agent.child.stderr?.on('data', (part: string) => (text += part))
      // Each dump repeats the earlier intervals.
      return () => [...new Set(text.split('\n').slice(0, -1))]
    })
    for (const agent of [ours, real])
      for (let i = 0; i < 2; i++) await folkmootAt(agent, 'event', '-coalesce=false', 'x y')
    const nameOf = (line: string) => /'(.*)'/.exec(line)?.[1] ?? ''
    const eventsIn = (lines: string[]) =>
      sum(lines.map((line) => Number(/'serf-agent\.serf\.events\.x_y': Count: (\d+)/.exec(line)?.[1] ?? 0)))
    const differences = () => {
      const counts = [ourDump(), realDump()].map(eventsIn)
      // A sample whose values are all equal has a short form, which need not appear in Serf's dump.
      const forms = new Set(realDump().map(formOf)).add(
        "[T +0000 UTC][S] 'N': Count: 0 Sum: 0.000 LastUpdated: T +0000 UTC M",
      )
      const names = new Set(ourDump().map(nameOf))
      return [
        ...counts.filter((count) => count !== 2).map((count) => `${count} events`),
        ...(forms.size < 4 ? [`only ${forms.size} forms`] : []),
        ...ourDump().filter((line) => !forms.has(formOf(line))),
        // The metrics of Go's runtime have no counterpart here.
        ...realDump()
          .map(nameOf)
          .filter((name) => !names.has(name) && !name.startsWith('serf-agent.runtime.')),
      ]
    }
    // A dump has only finished intervals of 10 s, and the first one can be too short for some metrics.
    const isSame = () => {
      for (const { child } of [ours, real]) child.kill('SIGUSR1')
      return differences().length === 0
    }
    await eventually(() => differences().join('\n'), isSame, { ...WAIT, every: 1_000 })
    for (const line of ourDump()) assert.match(line, /^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d0 \+0000 UTC\]/)
  })

  const bound = (le: string) => (le === '+Inf' ? Number.POSITIVE_INFINITY : Number(le))

  function fetched(url: string, method = 'GET'): Promise<{ status: number; body: string; type: string }> {
    return new Promise((resolve, reject) => {
      get(url, { method, agent: false }, (response) => {
        let body = ''
        response.setEncoding('utf8').on('data', (text: string) => (body += text))
        response.on('end', () =>
          resolve({ status: response.statusCode ?? 0, body, type: response.headers['content-type'] ?? '' }),
        )
      }).on('error', reject)
    })
  }

  test('serves metrics, health and readiness over HTTP', async (t) => {
    const port = await freePort('127.0.0.1')
    const script = 'echo a-secret'
    const agent = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n1',
      flags: ['-expect=2', `-http-addr=:${port}`, `-event-handler=member-join=${script}`],
    })
    const at = (path: string, method?: string) => fetched(`http://127.0.0.1:${port}${path}`, method)
    assert.deepEqual(
      [(await at('/healthz')).status, JSON.parse((await at('/healthz')).body)],
      [200, { state: 'alive' }],
    )
    const early = await at('/readyz')
    assert.deepEqual(
      [early.status, JSON.parse(early.body)],
      [503, { ready: false, state: 'alive', alive: 1, expect: 2 }],
    )
    assert.deepEqual([(await at('/nowhere')).status, (await at('/metrics', 'POST')).status], [404, 405])
    await assert.rejects(fetched(`http://${agent.ip}:${port}/healthz`), /ECONNREFUSED/)

    const { body, type } = await eventually(
      'a run of the handler',
      async () => {
        const answer = await at('/metrics?x=y')
        return answer.body.includes('agent_invoke') && answer
      },
      WAIT,
    )
    assert.match(type, /^text\/plain; version=0\.0\.4/)
    const families = parsePrometheus(body)
    const byName = new Map(families.map((family) => [family.name, family]))
    assert.equal(byName.size, families.length, 'each family once')
    assert.equal(byName.get('memberlist_node_instances')?.type, 'GAUGE')
    const alive = byName
      .get('memberlist_node_instances')
      ?.metrics.find(({ labels }) => labels?.node_state === 'alive')
    assert.equal(alive?.value, '1')
    assert.equal(byName.get('serf_member_join_total')?.type, 'COUNTER')
    // The parser merges histograms with different labels, so one without other labels is compared.
    const gossip = byName.get('memberlist_gossip')
    assert.equal(gossip?.type, 'HISTOGRAM')
    const buckets = gossip.metrics.find((metric) => metric.buckets !== undefined)?.buckets ?? {}
    const byBound = Object.entries(buckets).sort(([one], [other]) => bound(one) - bound(other))
    const below = byBound.map(([, counted]) => Number(counted))
    assert.deepEqual(
      below,
      below.toSorted((one, other) => one - other),
      'buckets count what is below them',
    )
    assert.ok(below.length > 1)
    const [, count] = /^memberlist_gossip_count\{actor="gossip"\} (\d+)$/m.exec(body) ?? []
    assert.equal(buckets['+Inf'], count)
    assert.match(body, /^memberlist_gossip_sum\{actor="gossip"\} [\d.]+$/m)
    assert.equal(byName.get('agent_invoke')?.type, 'HISTOGRAM')
    assert.match(body, /^agent_invoke_count\{script="echo ... \(member-join\)"\} 1$/m)
    assert.ok(!body.includes('a-secret'), 'the text of a script may have secrets in it')
    for (const { name, metrics } of families) assert.ok(metrics.length > 0, name)
    if (withoutPromtool === false) checkPrometheusText(body)

    await (await startPeer(t, 'n2')).join([agent.ip])
    await eventually('ready with two', async () => (await at('/readyz')).status === 200, WAIT)
  })

  test('serves HTTP beside 300 silent connections, and closes them', async (t) => {
    const ip = freshIp()
    const port = await freePort(ip)
    await SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: [`-http-addr=${ip}:${port}`] })
    const silent: Socket[] = []
    for (let i = 0; i < 300; i++) silent.push(connect({ host: ip, port }).on('error', () => undefined))
    t.after(() => {
      for (const socket of silent) socket.destroy()
    })
    await eventually(
      'served',
      async () => (await fetched(`http://${ip}:${port}/healthz`).catch(() => undefined))?.status === 200,
      WAIT,
    )
  })

  test('adds up counters of all actors, also across a restart', () => {
    const counter = (name: string, values: [string, number][]): Metric => ({
      name,
      type: 'counter',
      help: '',
      values: values.map(([actor, value]) => ({ labels: { actor }, value })),
    })
    const readings = new SinkMetrics('host')
    const linesOf = (metrics: Metric[]) => sinkLines(readings.of(metrics))
    const first = [
      counter('folkmoot.turns', [
        ['gossip', 3],
        ['detector', 100],
      ]),
      counter('memberlist.tcp.sent', [
        ['gossip', 10],
        ['detector', 5],
      ]),
    ]
    assert.deepEqual(linesOf(first), [
      'serf-agent.folkmoot.turns.gossip:3.000000|c\n',
      'serf-agent.folkmoot.turns.detector:100.000000|c\n',
      'serf-agent.memberlist.tcp.sent:15.000000|c\n',
    ])
    assert.deepEqual(linesOf(first), [])
    assert.deepEqual(linesOf([counter('folkmoot.turns', [['gossip', 2]])]), [
      'serf-agent.folkmoot.turns.gossip:2.000000|c\n',
    ])
    assert.deepEqual(
      linesOf([{ name: 'g', type: 'gauge', help: '', values: [{ labels: { zone: 'a b' }, value: 1.5 }] }]),
      ['serf-agent.host.g.a_b:1.500000|g\n'],
    )
  })

  test('reports the samples since the last reading', () => {
    const meters = new AgentMetrics()
    const [handler] = parseHandler('x')
    const readings = new SinkMetrics('')
    const look = () => readings.of(meters.metrics(false)).find(({ kind }) => kind === 'samples')
    for (const ms of [1, 1, 3, 100]) meters.onScriptEnded(handler, ms)
    const first = look()
    assert.ok(first?.kind === 'samples')
    assert.deepEqual([first.value.count, first.value.sum, first.value.min, first.value.max], [4, 105, 1, 100])
    assert.ok(first.value.deviation > 30 && first.value.deviation < 60, String(first.value.deviation))
    meters.onScriptEnded(handler, 50)
    assert.deepEqual(look()?.value, { count: 1, sum: 50, min: 50, max: 50, deviation: 0 })
    assert.equal(look(), undefined)
  })

  test('fills packets with whole lines up to their limit in bytes', () => {
    const lines = Array.from({ length: 40 }, (_, i) => `${'ä'.repeat(20)}${i}\n`)
    const filled = packets(lines, 100)
    assert.equal(filled.join(''), lines.join(''))
    for (const packet of filled) assert.ok(Buffer.byteLength(packet) <= 100)
  })
})
