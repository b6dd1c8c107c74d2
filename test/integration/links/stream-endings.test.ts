/** Runs the same programs on a stream and on the body of a `fetch()` response, and compares how they end. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ReadableStream } from 'node:stream/web'
import { after, describe, type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import Fastify from 'fastify'
import { type Reply, typed } from 'folkmoot'
import { z } from 'zod'
import { deferred } from '../../../src/util/deferred.ts'
import { eventually } from '../../support/eventually.ts'
import { tolerantMember } from '../../support/members.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import { PATIENT } from './members.ts'
import type { SourceFunctions } from './stream-source.ts'

/** All programs of the ending `timeout` reach their moments within this time. */
const TIMEOUT_MS = 20_000
const SCHEMAS = { topics: { parts: { request: z.string(), response: z.number() } } }

const ENDINGS = ['complete', 'break', 'disposal', 'abort', 'timeout', 'error', 'kill', 'shutdown'] as const
const MOMENTS = ['before the first read', 'between reads', 'during a read', 'after the last part'] as const
type Ending = (typeof ENDINGS)[number]
type Moment = (typeof MOMENTS)[number]
/** `stops`: the program ends normally with parts missing. */
type Outcome = 'completes' | 'stops' | 'throws'

type Part = Uint8Array | Reply | { value: number }
interface Body extends AsyncIterable<Part>, AsyncDisposable {
  return(): Promise<unknown>
}
type Reader = (body: AsyncIterable<Part>, onPart: (part: Part) => Promise<void>) => Promise<void>

const textOf = (part: Part) =>
  part instanceof Uint8Array
    ? Buffer.from(part).toString()
    : 'value' in part
      ? String(part.value)
      : part.text()

const routed: AsyncIterable<Part>[] = []
const app = Fastify({ forceCloseConnections: true })
app.get<{ Params: { index: number } }>('/:index', async ({ params }) =>
  Readable.from(routed[params.index]).map(textOf),
)
const gateway = await app.listen({ host: '127.0.0.1', port: 0 })
after(() => app.close())

const loop: Reader = async (body, onPart) => {
  for await (const part of body) await onPart(part)
}

const READERS: Record<string, Reader> = {
  'for await': loop,
  'typed()': loop,
  async 'next()'(body, onPart) {
    const iterator = body[Symbol.asyncIterator]()
    for (let next = await iterator.next(); !next.done; next = await iterator.next()) await onPart(next.value)
  },
  async 'two loops'(body, onPart) {
    await loop(body, onPart).catch(() => undefined)
    await loop(body, onPart)
  },
  'ReadableStream.from()': (body, onPart) => loop(ReadableStream.from(body), onPart),
  'Readable.from()': (body, onPart) => loop(Readable.from(body), onPart),
  'pipeline()': (body, onPart) =>
    pipeline(
      body,
      new Writable({ objectMode: true, write: (part, _, done) => void onPart(part).then(() => done()) }),
    ),
  async 'a Fastify route'(body, onPart) {
    const response = await fetch(`${gateway}/${routed.push(body) - 1}`)
    if (!response.ok || response.body === null) throw new Error(await response.text())
    await loop(response.body, onPart)
  },
}

/** By the path of the request. */
const sockets = new Map<string, Socket>()
subscribe('undici:client:sendHeaders', (message) => {
  const { request, socket } = message as { request: { path: string }; socket: Socket }
  sockets.set(request.path, socket)
})

const arrived = new Set<string>()
subscribe('undici:request:trailers', (message) =>
  arrived.add((message as { request: { path: string } }).request.path),
)

/** The `return()` of a body's own iterator would wait for a pending read, so `cancel()` stands for it. */
function bodyOf(response: Response): Body {
  const reader = response.body?.getReader({ mode: 'byob' }) ?? assert.fail()
  const cancel = () => reader.cancel()
  return {
    // A body would otherwise join the parts that arrive together.
    [Symbol.asyncIterator]: () => ({
      next: () => reader.read(new Uint8Array(1)) as Promise<IteratorResult<Part>>,
    }),
    return: cancel,
    [Symbol.asyncDispose]: cancel,
  }
}

/** Reads up to the moment, and returns a function that lets the program continue. */
async function readUntil(moment: Moment, reader: Reader, body: Body): Promise<() => Promise<Outcome>> {
  const [reached, resumed] = [deferred(), deferred()]
  let text = ''
  const onPart = async (part: Part) => {
    text += textOf(part)
    reached.resolve()
    if (moment === 'between reads' || moment === 'after the last part') await resumed.promise
  }
  const run = () =>
    reader(body, onPart).then(
      (): Outcome => (text === '123' ? 'completes' : 'stops'),
      (): Outcome => 'throws',
    )
  if (moment === 'before the first read') return run
  const outcome = run()
  await Promise.race([reached.promise, outcome.then((how) => assert.fail(`it ${how} too early`))])
  return () => {
    resumed.resolve()
    return outcome
  }
}

/** Brings all programs to their moments, and then lets the ending happen to all of them. */
async function play(t: TestContext, ending: Ending) {
  const child = fork(new URL('./stream-source.js', import.meta.url))
  killAtExit(child)
  t.after(() => kill(child))
  const source = new Calls<SourceFunctions>(child, 'source')
  await source.ready
  const { seed, url } = await source.call('start')
  const caller = await tolerantMember(t, { nodeName: ending })
  await caller.join([seed])
  await caller.request('worker', 'parts', '', PATIENT)
  const timeout = ending === 'timeout' ? TIMEOUT_MS : PATIENT.timeout

  const start = async (kind: 'stream' | 'fetch', reader: string, moment: Moment) => {
    const id = encodeURI(`/${kind}/${ending}/${reader}/${moment}`)
    const controller = new AbortController()
    const signal = ending === 'timeout' && kind === 'fetch' ? AbortSignal.timeout(timeout) : controller.signal
    const options = { stream: true, timeout, signal } as const
    let body: Body
    if (kind === 'fetch') body = bodyOf(await fetch(url + id, { signal }))
    else if (reader === 'typed()') body = await typed(caller, SCHEMAS).request('worker', 'parts', id, options)
    else body = await caller.request('worker', 'parts', JSON.stringify(id), options)
    const finish = await readUntil(moment, READERS[reader], body)
    if (moment === 'after the last part') {
      await source.call('resume', id)
      if (kind === 'fetch') await eventually('the end of the body', () => arrived.has(id))
    }
    return { id, body, controller, signal, finish }
  }
  const cells = await Promise.all(
    Object.keys(READERS).flatMap((reader) =>
      MOMENTS.map(async (moment) => {
        const [stream, fetched] = await Promise.all([
          start('stream', reader, moment),
          start('fetch', reader, moment),
        ])
        return { reader, moment, stream, fetched }
      }),
    ),
  )
  const runningStreams = () => caller.links().reduce((sum, { pending }) => sum + pending, 0)
  const pausedStreams = cells.filter(({ moment }) => moment !== 'after the last part').length
  await eventually('the last parts', () => runningStreams() === pausedStreams)
  await nextTurn()

  const programs = cells.flatMap(({ stream, fetched }) => [stream, fetched])
  for (const { id, body, controller } of programs) {
    if (ending === 'break') void body.return()
    if (ending === 'disposal') void body[Symbol.asyncDispose]()
    if (ending === 'abort') controller.abort()
    if (ending === 'shutdown') sockets.get(id)?.destroy()
  }
  if (ending === 'shutdown') await caller.shutdown()
  if (ending === 'timeout') {
    const hasExpired = () => runningStreams() === 0 && cells.every(({ fetched }) => fetched.signal.aborted)
    await eventually('the timeouts', hasExpired, { within: PATIENT.timeout, every: 200 })
  }
  if (ending === 'kill') await kill(child)
  else await Promise.all(programs.map(({ id }) => source.call('resume', id, ending === 'error')))
  return cells
}

/** What a program does on a stream, given what it does on a body. These are all the differences. */
function expectedOutcome(ending: Ending, moment: Moment, ofBody: Outcome): Outcome {
  // A body has no disposal. A program cancels it instead, and its reader does not notice that.
  if (ending === 'disposal' && ofBody === 'stops') return 'throws'
  // The option `timeout` limits the worker's time. fetch() has only a signal, which also limits the reading.
  if (ending === 'timeout' && moment === 'after the last part') return 'completes'
  return ofBody
}

/** Before Node.js 24, a read never settles if the signal aborts after the whole body has arrived. */
function hangsInFetch(ending: Ending, moment: Moment): boolean {
  const isAborted = ending === 'abort' || ending === 'timeout'
  return isAborted && moment === 'after the last part' && Number.parseInt(process.versions.node, 10) < 24
}

describe('a stream ends as the body of a fetch() response does', () => {
  for (const ending of ENDINGS)
    test(ending, async (t) => {
      for (const { reader, moment, stream, fetched } of await play(t, ending)) {
        const outcome = await stream.finish()
        const what = `${reader}, ${moment}: the program ${outcome}`
        if (ending !== 'break') assert.notEqual(outcome, 'stops', what)
        if (ending === 'complete') assert.equal(outcome, 'completes', what)
        if (hangsInFetch(ending, moment)) continue
        assert.equal(outcome, expectedOutcome(ending, moment, await fetched.finish()), what)
      }
    })
})
