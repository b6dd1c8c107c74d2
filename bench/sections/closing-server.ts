/** What the option `server` of `handleSignals()` costs a server, and how long connected clients delay its stop. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { kill, killAtExit } from '../../test/support/processes/child-process.ts'
import type { Context, SectionResult, Table } from '../../test/support/report/report.ts'
import { medianWithin, spreadOf, valuesOf } from '../../test/support/report/statistics.ts'
import { Schedule } from '../schedule.ts'

const CONNECTIONS = 50
const TURN_MS = 100
const TURNS = { warmUp: 10, measured: 20 }
const ROUNDS = { quick: 1, full: 24, stops: 3 }
const REQUEST = Buffer.from('GET /hello HTTP/1.1\r\nHost: localhost\r\n\r\n')
const UPGRADE = 'GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'

/** What each client sends before it falls silent. */
const IDLE_CLIENTS = { none: undefined, 'a WebSocket': UPGRADE, 'a connection without a request': '' }

type Option = 'with' | 'without'

interface Service {
  readonly child: ChildProcess
  readonly port: number
}

interface Rate {
  readonly perSecond: number
  readonly cpuMicroseconds: number
}

async function start(option: Option): Promise<Service> {
  const child = fork(new URL('../load/closing-server.js', import.meta.url), [option])
  killAtExit(child)
  const [{ port }] = await once(child, 'message')
  return { child, port }
}

async function open({ port }: Service): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

async function cpuMicrosecondsOf({ child }: Service): Promise<number> {
  child.send('cpu')
  const [{ user, system }] = await once(child, 'message')
  return user + system
}

/** Each response is one small packet. The client parses nothing, so that the server is the bottleneck. */
async function load(service: Service, sockets: readonly Socket[]): Promise<Rate> {
  const cpuBefore = await cpuMicrosecondsOf(service)
  const startedAt = performance.now()
  let responses = 0
  const keepBusy = (socket: Socket): Promise<void> =>
    new Promise((resolve) => {
      socket.removeAllListeners('data').on('data', () => {
        responses += 1
        if (performance.now() - startedAt < TURN_MS) socket.write(REQUEST)
        else resolve()
      })
      socket.write(REQUEST)
    })
  await Promise.all(sockets.map(keepBusy))
  const perSecond = (responses * 1_000) / (performance.now() - startedAt)
  return { perSecond, cpuMicroseconds: ((await cpuMicrosecondsOf(service)) - cpuBefore) / responses }
}

/** The rates of two new processes, in the given order. */
async function measuredPair(options: readonly Option[]): Promise<Rate[]> {
  const entrants = await Promise.all(
    options.map(async (option) => {
      const service = await start(option)
      return { service, sockets: await Promise.all(Array.from({ length: CONNECTIONS }, () => open(service))) }
    }),
  )
  const schedule = new Schedule(entrants)
  await schedule.run(TURNS.warmUp, ({ service, sockets }) => load(service, sockets))
  const measured = await schedule.run(TURNS.measured, ({ service, sockets }) => load(service, sockets))
  for (const { service } of entrants) await kill(service.child)
  const mean = (values: number[]): number => values.reduce((sum, value) => sum + value) / values.length
  return measured.map(({ samples }) => ({
    perSecond: mean(valuesOf(samples, 'perSecond')),
    cpuMicroseconds: mean(valuesOf(samples, 'cpuMicroseconds')),
  }))
}

async function rateTable(rounds: number, log: Context['log']): Promise<Table> {
  const pairs: Rate[][] = []
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    if (round % 2 === 0) pairs.push(await measuredPair(['without', 'with']))
    else pairs.push((await measuredPair(['with', 'without'])).reverse())
  }
  const row = (measurement: string, what: keyof Rate): Table['rows'][number] => ({
    measurement,
    'without the option': spreadOf(pairs.map(([without]) => without[what])),
    'with it': spreadOf(pairs.map(([, withOption]) => withOption[what])),
    'change, %': medianWithin(
      pairs.map(([without, withOption]) => (withOption[what] / without[what] - 1) * 100),
    ),
  })
  return {
    title: 'Requests',
    rows: [row('requests a second', 'perSecond'), row('CPU time of a request, µs', 'cpuMicroseconds')],
    note: 'The change is the median of the pairs, with the interval in which that median lies.',
  }
}

async function secondsToStop(sent: string | undefined): Promise<number> {
  const service = await start('with')
  const socket = sent === undefined ? undefined : (await open(service)).resume()
  if (sent) socket?.write(sent)
  await sleep(TURN_MS)
  const startedAt = performance.now()
  service.child.kill('SIGTERM')
  await once(service.child, 'exit')
  socket?.destroy()
  return (performance.now() - startedAt) / 1_000
}

async function stopTable(rounds: number): Promise<Table> {
  const clients = Object.entries(IDLE_CLIENTS).map(([client, sent]) => ({ client, sent }))
  const measured = await new Schedule(clients).run(rounds, ({ sent }) => secondsToStop(sent))
  return {
    title: 'Stops',
    rows: measured.map(({ client, samples }) => ({
      client,
      'from SIGTERM to the exit, s': spreadOf(samples),
    })),
    note: 'The member is alone, so its leave takes no time.',
  }
}

export async function run({ size, tries, log }: Context): Promise<SectionResult> {
  const rounds = tries ?? (size === 'quick' ? ROUNDS.quick : ROUNDS.full)
  return {
    title: 'The option server of handleSignals()',
    method: `Two new servers of node:http, each with a member, serve ${CONNECTIONS} busy keep-alive connections in alternating turns of ${TURN_MS} ms. Their handler only responds with five bytes.`,
    tables: [await rateTable(rounds, log), await stopTable(Math.min(rounds, ROUNDS.stops))],
    plots: [],
  }
}
