/** Requests, jobs and published messages, judged by the rules of the campaign of links. */
import type { Message } from 'folkmoot'
import { type Fact, History, type Entry as LinkEntry } from '../../../simulator/links/history.ts'
import { SAFETY } from '../../../simulator/links/rules.ts'
import {
  aliveNames,
  DOUBLED,
  type Feature,
  type Finding,
  type Instance,
  pick,
  REORDERED,
  REPORTED,
  SILENT,
} from '../feature.ts'
import type { Run } from '../history.ts'

const TIMEOUT_MS = 5_000
const JOB_MS = 300

const ONCE = { '2: a message is handled at most once by each process, and a request by one process': DOUBLED }
const IN_ORDER = { '2: handlers are called in the order in which one process sent on one topic': REORDERED }
/** A caller would repeat such a request. */
const NOT_RUN = { '4: no handler gets a request that failed without mayHaveRun': DOUBLED }
const NO_GAP = { '3: a lost message is reported, before the next one of its topic': SILENT }

function historyOf(entries: readonly LinkEntry[], run: Run): History {
  const lives = [...run.lives.values()].flatMap(({ process, member, startedAt, end }): LinkEntry[] => [
    { type: 'start', member, process, at: startedAt },
    ...(end === undefined ? [] : [{ type: 'end', isClean: false, process, at: end.at } as const]),
  ])
  return new History([...lives, ...entries].sort((a, b) => a.at - b.at))
}

function* broken(history: History, harms: Readonly<Record<string, string>>): Iterable<Finding> {
  for (const [rule, harm] of Object.entries(harms))
    for (const detail of SAFETY[rule](history)) yield [harm, detail]
}

function noteHandled({ record }: Instance<Fact>, message: Message, isRequest: boolean): void {
  const { topic, source } = message
  record({ type: 'handle', id: message.text(), topic, source, isRequest, isIntact: true })
}

function ask(
  { call, record }: Instance<Fact>,
  topic: string,
  member: string,
  send: (id: string) => Promise<unknown>,
): Promise<boolean> {
  return call(async (sequence) => {
    const id = String(sequence)
    const sent = { id, sequence, topic, bytes: id.length }
    record({ type: 'request', ...sent, member, isReady: true, timeoutMs: TIMEOUT_MS, expected: 'answered' })
    try {
      await send(id)
      record({ type: 'response', id, outcome: 'answered', mayHaveRun: true })
    } catch (error) {
      const { reason = 'closed', mayHaveRun = true } = Object(error)
      record({ type: 'response', id, outcome: reason, mayHaveRun })
      throw error
    }
  })
}

function* auditResponses(history: History): Iterable<Finding> {
  for (const { id, outcome, index } of history.all('response')) {
    const handled = history.of('handle', id).at(0)
    if (handled === undefined) yield [outcome === 'answered' ? SILENT : REPORTED, id]
    else if (handled.index > index) yield ["a handler starts after its caller's error", id]
  }
}

export const requests: Feature<Fact> = {
  name: 'requests',

  start(instance) {
    const { cluster, every } = instance
    cluster.subscribe('request', (message) => noteHandled(instance, message, true))
    every(1_200, () => {
      const { name } = pick(cluster.members({ ready: true }))
      return ask(instance, 'request', name, (id) =>
        cluster.request(name, 'request', id, { timeout: TIMEOUT_MS }),
      )
    })
    return {}
  },

  *audit(entries, run) {
    const history = historyOf(entries, run)
    yield* broken(history, { ...ONCE, ...IN_ORDER, ...NOT_RUN })
    yield* auditResponses(history)
  },
}

export const jobs: Feature<Fact> = {
  name: 'jobs',

  start(instance) {
    const { cluster, every } = instance
    const work = (message: Message) => {
      noteHandled(instance, message, true)
      return new Promise((resolve) => setTimeout(resolve, JOB_MS))
    }
    cluster.subscribe('job', work, { concurrency: 2 })
    every(2_000, () =>
      ask(instance, 'job', 'any', (id) => cluster.requestAny('job', id, { timeout: TIMEOUT_MS })),
    )
    return {}
  },

  *audit(entries, run) {
    const history = historyOf(entries, run)
    yield* broken(history, { ...ONCE, ...NOT_RUN })
    yield* auditResponses(history)
  },
}

export const messages: Feature<Fact> = {
  name: 'published messages',

  async start(instance) {
    const { cluster, record, every, call } = instance
    const topic = 'message'
    cluster.on('messages-lost', ({ source }) => record({ type: 'messages-lost', source }))
    cluster.on('resync', ({ members }) => record({ type: 'resync', members }))
    record({ type: 'subscribing', topic })
    await cluster.subscribe(topic, (message) => noteHandled(instance, message, false)).ready
    record({ type: 'subscribed', topic })
    every(1_200, () =>
      call((sequence) => {
        const id = String(sequence)
        const members = [
          ...aliveNames(cluster),
          ...cluster.members({ status: 'failed' }).map(({ name }) => name),
        ]
        record({ type: 'publish', id, sequence, topic, bytes: id.length, members, isBroadcast: true })
        return cluster.publish(topic, id)
      }),
    )
    return {}
  },

  *audit(entries, run) {
    const history = historyOf(entries, run)
    yield* broken(history, { ...ONCE, ...IN_ORDER, ...NO_GAP })
    for (const { process: receiver, index: since } of history.all('subscribed')) {
      if (!run.isRunning(receiver)) continue
      const [losses, resyncs] = [history.by('messages-lost', receiver), history.by('resync', receiver)]
      for (const { id, process, index } of history.all('publish')) {
        if (index < since || history.of('handle', id).some((one) => one.process === receiver)) continue
        const { member } = run.lifeOf(process)
        const detail = `${receiver} missed ${id}`
        const isReported = losses.some((loss) => loss.index > index && loss.source === member)
        const hasResync = resyncs.some((one) => one.index > index && (one.members?.includes(member) ?? true))
        yield [isReported || hasResync ? REPORTED : SILENT, detail]
        if (hasResync && !isReported) yield ['only `resync` reports the loss', detail]
      }
    }
  },
}
