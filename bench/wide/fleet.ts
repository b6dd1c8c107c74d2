/** The processes of one system for a group of rows, with its broker. */
import { type ChildProcess, fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { SerfLibraryProcess } from '../../test/support/measured/serf-library-process.ts'
import { type BrokerName, startBroker } from '../../test/support/processes/brokers.ts'
import { Calls, isRunning, kill, killAtExit } from '../../test/support/processes/child-process.ts'
import { createCertificate } from '../../test/support/servers/certificates.ts'
import { TIMEOUT_MS } from '../messaging/clients/client.ts'
import { previousLibrary } from '../messaging/system.ts'
import { Database } from '../objects/database.ts'
import type { SystemName, WideFunctions } from './program.ts'
import type { Row } from './rows.ts'
import { KEY } from './values.ts'

export interface Fleet {
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[]
  /** Those of them in which V8 compiles the measured code. */
  readonly programPids: readonly number[]
  /** Its CPU time counts too. */
  readonly database?: Database | undefined
  prepare(row: Row): Promise<void>
  /** Works on the prepared row for about this long, and returns the number of operations. */
  run(durationMs: number, isWarmUp: boolean): Promise<number>
  /** The median latency in microseconds since the last call, in a row of a library. */
  takeLatency?(): Promise<number>
  stop(): Promise<unknown>
}

const BROKERS: Partial<Record<SystemName, BrokerName>> = { NATS: 'NATS+TLS', Redis: 'Redis+TLS' }
/** A shared member's host process starts before the process that attaches to it. */
const SHARED_ORDER = [2, 3, 0, 1]
/** Serf's library is asked this often for the events that it has received. */
const POLL_MS = 50

function environmentOf(system: SystemName): NodeJS.ProcessEnv {
  return system === 'previous' ? { ...process.env, FOLKMOOT_LIBRARY: previousLibrary() } : process.env
}

function forkProgram(system: SystemName): ChildProcess {
  const profiles = system === 'Folkmoot' && process.env.WIDE_PROFILES
  const child = fork(new URL('./program.js', import.meta.url), {
    execArgv: profiles ? ['--cpu-prof', `--cpu-prof-dir=${profiles}`] : [],
    env: environmentOf(system),
    serialization: 'advanced',
  })
  killAtExit(child)
  return child
}

/** Lets a process end by itself, so that it can stop its agent and write a profile. */
async function end(child: ChildProcess): Promise<void> {
  if (!isRunning(child)) return
  child.disconnect()
  await once(child, 'exit')
}

async function startPrograms(system: SystemName, { layout, processes }: Row): Promise<Fleet> {
  const brokerName = BROKERS[system]
  const broker = brokerName && (await startBroker(brokerName))
  const database = layout === 'stored' ? await Database.start() : undefined
  const isShared = layout === 'shared' && (system === 'Folkmoot' || system === 'previous')
  const order = isShared ? SHARED_ORDER : Array.from({ length: processes }, (_, i) => i)
  const children = order.map(() => forkProgram(system))
  const programs = children.map((child) => new Calls<WideFunctions>(child, system))
  await Promise.all(programs.map(({ ready }) => ready))
  const setup = {
    layout,
    fleetId: randomUUID().slice(0, 8),
    brokerPort: broker?.port ?? 0,
    database: database?.url,
    certificate: createCertificate('wide'),
  }
  const opened: Awaited<ReturnType<WideFunctions['open']>>[] = []
  for (const index of order) {
    const seeds = index === 0 || index === order[0] ? [] : [opened[order[0]].port]
    opened[index] = await programs[index].call('open', system, { ...setup, index, seeds })
  }
  const [sender, ...others] = programs.slice(0, processes)
  const ports = opened.map(({ port }) => port)
  return {
    pids: [...children, ...opened, broker?.child].flatMap((one) => one?.pid ?? []),
    programPids: children.flatMap(({ pid }) => pid ?? []),
    database,
    async prepare(row) {
      const receivers = row.via === 'self' ? [sender] : row.via === 'query-all' ? programs : others
      await Promise.all(receivers.map((one) => one.call('receive', row, opened[0].progressPort)))
      await sender.call('prepare', row, ports)
    },
    run: (durationMs, isWarmUp) => sender.call('run', durationMs, isWarmUp),
    takeLatency: () => sender.call('takeLatency'),
    async stop() {
      await Promise.all(children.map(end))
      if (broker) await kill(broker.child)
      await database?.stop()
    },
  }
}

/** It has no backpressure and drops the events of a burst, so it keeps its pace during the warm-up. */
async function startSerfLibrary(first: Row): Promise<Fleet> {
  const names = Array.from({ length: first.processes }, (_, i) => `n${i}`)
  const members = await Promise.all(
    names.map((name) => SerfLibraryProcess.start(name, undefined, 'silent', KEY)),
  )
  const [sender, ...others] = members
  for (const member of others) await member.join(`${sender.ip}:${sender.port}`)
  let row = first
  let sentEvents = 0
  const awaitEvents = async (): Promise<void> => {
    const endsAt = performance.now() + TIMEOUT_MS
    for (const member of others)
      while ((await member.received()) < sentEvents) {
        if (performance.now() > endsAt) throw new Error("Serf's library has lost an event")
        await sleep(POLL_MS)
      }
  }
  return {
    pids: members.map(({ pid }) => pid),
    programPids: [],
    async prepare(next) {
      row = next
    },
    async run(durationMs) {
      const endsAt = performance.now() + durationMs
      let operations = 0
      do {
        await (row.kind === 'call' ? sender.query(row.topic) : sender.send(1))
        if (row.pauseMs) await sleep(row.pauseMs)
        operations += 1
      } while (performance.now() < endsAt)
      if (row.kind === 'message') sentEvents += operations
      await awaitEvents()
      return operations
    },
    stop: () => Promise.all(members.map((member) => member.stop())),
  }
}

export function startFleet(system: SystemName, row: Row): Promise<Fleet> {
  return system === 'Serf-library' ? startSerfLibrary(row) : startPrograms(system, row)
}
