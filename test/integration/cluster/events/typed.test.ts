/**
 * Tags, events and queries with schemas of zod, valibot and arktype. The compiler checks here that
 * types are inferred. Input of peers that does not fit becomes an `invalid` event.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { type } from 'arktype'
import {
  type Cluster,
  ClusterClosed,
  EventTooLarge,
  type Invalid,
  InvalidArgument,
  InvalidPayload,
  type StandardSchema,
  type TypedEvent,
  typed,
} from 'folkmoot'
import * as v from 'valibot'
import { z } from 'zod'
import { withMethods } from '../../../../src/mail/payload.ts'
import fc from '../../../support/fast-check.ts'
import { startMember, tolerantMember } from '../../../support/members.ts'
import { textOf, utf8 } from '../../../support/text.ts'

/** Compiles only for equal types. */
type Same<One, Other> =
  (<T>() => T extends One ? 1 : 2) extends <T>() => T extends Other ? 1 : 2 ? 'same' : 'not the same'
function same<One, Other>(
  ..._: Same<One, Other> extends 'same' ? [] : ['the types are not the same']
): void {}

/**
 * The same schemas in three libraries. A weight is a text on the wire, and a number in
 * the application.
 */
const ZOD = {
  tags: z.object({
    role: z.enum(['web', 'db']),
    weight: z.string().regex(/^\d+$/).transform(Number).optional(),
  }),
  events: { deploy: z.object({ version: z.string(), hosts: z.array(z.string()).default([]) }) },
  queries: {
    load: { request: z.object({ minutes: z.number().positive() }), response: z.number() },
    free: {},
  },
}
const VALIBOT = {
  tags: v.object({
    role: v.picklist(['web', 'db']),
    weight: v.optional(v.pipe(v.string(), v.regex(/^\d+$/), v.transform(Number))),
  }),
  events: { deploy: v.object({ version: v.string(), hosts: v.optional(v.array(v.string()), []) }) },
  queries: {
    load: { request: v.object({ minutes: v.pipe(v.number(), v.minValue(1e-9)) }), response: v.number() },
    free: {},
  },
}
const ARKTYPE = {
  tags: type({ role: "'web' | 'db'", 'weight?': type('/^\\d+$/').pipe(Number) }),
  events: { deploy: type({ version: 'string', hosts: type('string[]').default(() => []) }) },
  queries: { load: { request: type({ minutes: 'number > 0' }), response: type('number') }, free: {} },
}

const deployEvent = (payload: Uint8Array) =>
  withMethods({ type: 'user-event', name: 'deploy', payload, lamportTime: 1, coalesce: false })

function resolvers<Value>() {
  let resolve: (value: Value) => void = () => undefined
  const promise = new Promise<Value>((settle) => {
    resolve = settle
  })
  return { promise, resolve }
}

async function pair(t: TestContext): Promise<[Cluster, Cluster]> {
  const create = (nodeName: string) => startMember(t, { nodeName, tags: { role: 'web', weight: '7' } })
  const [one, two] = await Promise.all([create('one'), create('two')])
  await two.join([`127.0.0.1:${one.localMember().port}`])
  while (one.memberCount < 2) await once(one, 'member-join')
  return [one, two]
}

async function nextInvalid(cluster: Cluster, what: Invalid['what']): Promise<Invalid> {
  for (;;) {
    const [invalid]: Invalid[] = await once(cluster, 'invalid')
    if (invalid.what === what) return invalid
  }
}

/** Checks what must hold with any library. */
async function checkLibrary(t: TestContext, schemas: typeof ZOD): Promise<void> {
  const [one, two] = await pair(t)
  const here = typed(one, schemas)
  const there = typed(two, schemas)

  // Events: defaults are filled in by the receiver.
  const received: TypedEvent<{ version: string; hosts: string[] }>[] = []
  const both = resolvers<void>()
  const stop = there.onEvent('deploy', (event) => {
    received.push(event)
    if (received.length === 2) both.resolve()
  })
  const { lamportTime } = await here.userEvent('deploy', { version: '1.2.3' })
  const broken = nextInvalid(two, 'user-event')
  await one.userEvent('deploy', '{"version": 7}')
  await one.userEvent('another', '{"version": 7}')
  await here.userEvent('deploy', { version: '1.2.4', hosts: ['a'] }, { coalesce: true })
  await both.promise
  // Gossip does not keep the order of events.
  received.sort((a, b) => a.lamportTime - b.lamportTime)
  assert.deepEqual(received[0], {
    type: 'user-event',
    name: 'deploy',
    lamportTime,
    coalesce: false,
    source: 'one',
    value: { version: '1.2.3', hosts: [] },
  })
  assert.deepEqual(received[1].value, { version: '1.2.4', hosts: ['a'] })
  const { issues, ...rest } = await broken
  assert.deepEqual(rest, { type: 'invalid', what: 'user-event', name: 'deploy', member: 'one' })
  assert.ok(issues.length > 0 && issues[0].message.length > 0)
  stop()
  assert.equal(two.listenerCount('user-event'), 0)
  there.onQuery('free', () => 'nobody hears this')()
  assert.equal(two.listenerCount('query'), 0)

  // Queries in both directions. A response that does not fit is reported and left out.
  there.onQuery('load', ({ value, source }) => (source === 'one' ? value.minutes * 2 : undefined))
  two.on('query', (query) => (query.name === 'raw' ? query.respond('?') : undefined))
  const query = await here.query('load', { minutes: 15 }, { nodes: ['two'], timeout: 30_000 })
  const answers: { from: string; value: number }[] = []
  for await (const answer of query.responses()) answers.push(answer)
  assert.deepEqual(answers, [{ from: 'two', value: 30 }])
  const { how, answers: kept, invalid } = await query.finished
  assert.deepEqual([how, kept, invalid], ['answered', answers, []])
  const bad = nextInvalid(two, 'query')
  one.query('load', '{"minutes": -1}', { nodes: ['two'], timeout: 500 })
  const { what, name, member } = await bad
  assert.deepEqual([what, name, member], ['query', 'load', 'one'])

  // Tags.
  await there.setTags({ role: 'db', weight: '12' })
  while (one.member('two')?.tags.weight !== '12') await once(one, 'member-update')
  assert.deepEqual(
    here.members().map(({ member, tags }) => [member.name, tags]),
    [
      ['one', { role: 'web', weight: 7 }],
      ['two', { role: 'db', weight: 12 }],
    ],
  )
  const wrong = nextInvalid(one, 'tags')
  await assert.rejects(there.setTags(JSON.parse('{"role":"db","weight":"heavy"}')), InvalidPayload)
  await two.setTags({ role: 'elephant' })
  const told = await wrong
  assert.deepEqual([told.what, told.name, told.member], ['tags', 'two', 'two'])
  const elephant = one.member('two')
  assert.ok(elephant !== undefined)
  assert.equal(here.tagsOf(elephant), undefined)
}

test('accepts schemas of zod', (t) => checkLibrary(t, ZOD))
// The compiler checks that the other schemas have the same input and output.
test('accepts schemas of valibot', (t) => checkLibrary(t, sameAs(VALIBOT)))
test('accepts schemas of arktype', (t) => checkLibrary(t, sameAs(ARKTYPE)))

/**
 * Schemas of another library with the type of those of zod. `typed` uses only the
 * interface of Standard Schema.
 */
function sameAs(schemas: {
  tags: StandardSchema<z.input<typeof ZOD.tags>, z.output<typeof ZOD.tags>>
  events: { deploy: StandardSchema<z.input<typeof ZOD.events.deploy>, z.output<typeof ZOD.events.deploy>> }
  queries: {
    load: {
      request: StandardSchema<{ minutes: number }, { minutes: number }>
      response: StandardSchema<number, number>
    }
    free: object
  }
}): typeof ZOD {
  return schemas as unknown as typeof ZOD
}

test('infers types from the schemas of each library', async (t) => {
  const [one] = await pair(t)
  const [byZod, byValibot, byArktype] = [typed(one, ZOD), typed(one, VALIBOT), typed(one, ARKTYPE)]
  for (const stop of [
    byZod.onEvent('deploy', ({ value }) => same<typeof value, { version: string; hosts: string[] }>()),
    byValibot.onEvent('deploy', ({ value }) => same<typeof value, { version: string; hosts: string[] }>()),
    byArktype.onEvent('deploy', ({ value }) => same<typeof value, { version: string; hosts: string[] }>()),
    byZod.onQuery('load', ({ value }) => value.minutes),
    byValibot.onQuery('load', async ({ value }) => value.minutes),
    byArktype.onQuery('load', ({ value }) => value.minutes),
    byZod.onQuery('free', ({ value }) => {
      same<typeof value, unknown>()
      return { any: 'thing' }
    }),
  ])
    stop()
  const tags = [byZod.members()[0].tags, byValibot.members()[0].tags, byArktype.members()[0].tags] as const
  same<(typeof tags)[0], { role: 'web' | 'db'; weight?: number | undefined } | undefined>()
  same<(typeof tags)[1], { role: 'web' | 'db'; weight?: number | undefined } | undefined>()
  same<(typeof tags)[2], { role: 'web' | 'db'; weight?: number } | undefined>()

  // These calls must not compile, and are also rejected at run time.
  // @ts-expect-error: a version is a text
  await assert.rejects(byZod.userEvent('deploy', { version: 7 }), InvalidPayload)
  // @ts-expect-error: there is no such event
  await assert.rejects(byZod.userEvent('undeploy', {}), InvalidArgument)
  // @ts-expect-error: there is no such query
  assert.throws(() => byZod.onQuery('toString', () => 1), InvalidArgument)
  // @ts-expect-error: the answer is a number
  byValibot.onQuery('load', () => 'much')()
  // @ts-expect-error: minutes are missing
  await assert.rejects(byArktype.query('load', {}), InvalidPayload)
  // @ts-expect-error: no such role
  await assert.rejects(byZod.setTags({ role: 'elephant' }), /role/)
  // @ts-expect-error: nothing was said of events
  await assert.rejects(typed(one, { tags: ZOD.tags }).userEvent('deploy', {}), InvalidArgument)
  await assert.rejects(byZod.userEvent('deploy', { version: 'x'.repeat(1_000) }), EventTooLarge)
})

test('reports a response that does not fit its schema', async (t) => {
  const [one, two] = await pair(t)
  const here = typed(one, ZOD)
  two.on('query', (query) => query.respond('"much"'))
  const invalid = nextInvalid(one, 'answer')
  const query = await here.query('load', { minutes: 1 }, { nodes: ['two'], timeout: 30_000 })
  for await (const answer of query.responses()) assert.fail(answer.from)
  const { answers, invalid: who } = await query.finished
  assert.deepEqual([answers, who], [[], ['two']])
  const { what, name, member } = await invalid
  assert.deepEqual([what, name, member], ['answer', 'load', 'two'])
})

test('reports any bytes that do not fit as invalid, and never throws', async (t) => {
  const cluster = await startMember(t, { nodeName: 'lone' })
  for (const { events } of [ZOD, VALIBOT, ARKTYPE] as const) {
    const schemas = typed(cluster, {
      events: { deploy: events.deploy as StandardSchema<unknown, { version: string }> },
    })
    let [fits, invalid] = [0, 0]
    const stop = schemas.onEvent('deploy', ({ value }) => {
      assert.equal(typeof value.version, 'string')
      fits += 1
    })
    const count = () => {
      invalid += 1
    }
    cluster.on('invalid', count)
    const bytes = fc.oneof(
      fc.uint8Array({ maxLength: 64 }),
      fc.json().map((text) => utf8(text)),
    )
    await fc.assert(
      fc.asyncProperty(bytes, async (payload) => {
        const before = fits + invalid
        cluster.emit('user-event', deployEvent(payload))
        assert.equal(fits + invalid, before + 1)
      }),
      { numRuns: 200 },
    )
    cluster.emit('user-event', deployEvent(utf8('{"version":"1"}')))
    assert.equal(fits > 0 && invalid > 0, true)
    stop()
    cluster.off('invalid', count)
  }
})

test('accepts asynchronous schemas and own codecs', async (t) => {
  const [one, two] = await pair(t)
  const throwing: StandardSchema<string, string> = {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: () => {
        throw new Error('the schema is broken')
      },
    },
  }
  const slow = z.string().refine(async (text) => text !== 'wrong')
  const codec = {
    encode: (value: unknown) => `<${value}>`,
    decode: (bytes: Uint8Array) => textOf(bytes).slice(1, -1),
  }
  const there = typed(two, { tags: slow, events: { throwing, slow } }, codec)
  there.onEvent('throwing', () => assert.fail('it cannot fit'))
  const received = resolvers<string>()
  there.onEvent('slow', ({ value }) => received.resolve(value))
  for (const [name, payload] of [
    ['throwing', '<x>'],
    ['slow', '<wrong>'],
  ]) {
    const invalid = nextInvalid(two, 'user-event')
    await one.userEvent(name, payload)
    assert.equal((await invalid).name, name)
  }
  await there.userEvent('slow', 'right')
  assert.equal(await received.promise, 'right')
  await assert.rejects(there.userEvent('throwing', 'x'), /broken/)
  assert.equal(there.tagsOf(two.localMember()), undefined, 'a schema of tags may not take its time')
  await assert.rejects(typed(one, { events: { big: z.bigint() } }).userEvent('big', 1n), InvalidPayload)
})

test('reports invalid tags of a member that joins', async (t) => {
  const [one, guest] = await Promise.all([
    tolerantMember(t, { nodeName: 'one', tags: { role: 'web' } }),
    tolerantMember(t, { nodeName: 'guest', tags: { role: 'elephant' } }),
  ])
  const here = typed(one, ZOD)
  const wrong = nextInvalid(one, 'tags')
  await guest.join([`127.0.0.1:${one.localMember().port}`])
  const { name, member, issues } = await wrong
  assert.deepEqual([name, member, issues.length > 0], ['guest', 'guest', true])
  assert.deepEqual(
    here.members().map(({ tags }) => tags),
    [undefined, { role: 'web' }],
  )
})

test('checks and answers only queries of its name', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one', tags: { role: 'web' } })
  const here = typed(one, ZOD)
  const asked: unknown[] = []
  here.onQuery('load', ({ value }) => {
    asked.push(value)
    return value.minutes > 1 ? 30 : undefined
  })
  here.onQuery('free', ({ value }) => [value === undefined ? 'nothing was asked' : value])
  one.on('invalid', (event) => asked.push(event))
  const answersTo = async (query: { finished: Promise<{ answers: readonly { value: unknown }[] }> }) =>
    (await query.finished).answers.map(({ value }) => value)
  const [free, other, none, some] = await Promise.all([
    here.query('free', undefined, { timeout: 300 }),
    here.query('free', '{"minutes": 15}', { timeout: 300 }),
    here.query('load', { minutes: 1 }, { timeout: 300 }),
    here.query('load', { minutes: 15 }, { timeout: 300 }),
  ])
  assert.deepEqual(await Promise.all([free, other, none, some].map(answersTo)), [
    [['nothing was asked']],
    [['{"minutes": 15}']],
    [],
    [30],
  ])
  assert.deepEqual(asked, [{ minutes: 1 }, { minutes: 15 }])
})

test('reports text that is not UTF-8 as invalid', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const here = typed(one, { events: { deploy: z.object({ version: z.string() }), any: z.any() } })
  here.onEvent('deploy', () => assert.fail('it is no text'))
  const broken = nextInvalid(one, 'user-event')
  await one.userEvent(
    'deploy',
    Uint8Array.from([...Buffer.from('{"version":"'), 0xff, 0xfe, ...Buffer.from('"}')]),
  )
  assert.equal((await broken).name, 'deploy')
  await assert.rejects(here.userEvent('any', Symbol('nothing')), InvalidPayload)
  await assert.rejects(
    here.userEvent('any', () => 1),
    /JSON cannot encode a function/,
  )
})

test('rejects a value that would arrive as another one', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const events = {
    date: z.object({ when: z.date() }),
    set: z.object({ hosts: z.set(z.string()) }),
    any: z.any(),
    // These values fit after JSON has converted them, and arrive unchanged.
    coerced: z.object({ when: z.coerce.date(), id: z.string().default(() => crypto.randomUUID()) }),
    number: z.object({ n: z.string().transform(Number), maybe: z.string().optional() }),
  }
  const here = typed(one, { events, queries: { now: { response: z.date() }, open: {} } })
  const carried =
    /^user event date, as the codec carries it, does not match its schema: when: .*expected date/
  await assert.rejects(here.userEvent('date', { when: new Date(0) }), {
    name: 'InvalidPayload',
    message: carried,
  })
  await assert.rejects(here.userEvent('set', { hosts: new Set(['x']) }), InvalidPayload)
  const changed: [unknown, RegExp][] = [
    [{ at: [new Date(0)] }, /at\.0: the codec makes a string of a value of type Date$/],
    [new Map([['a', 1]]), /the codec makes a value of type Object of a value of type Map$/],
    [{ n: Number.NaN }, /n: the codec makes null of NaN$/],
    [{ run: () => 1 }, /run: the codec makes nothing of a function$/],
  ]
  for (const [value, why] of changed) await assert.rejects(here.userEvent('any', value), why)
  await assert.rejects(here.query('open', new Set([1])), InvalidPayload)

  class Deploy {
    readonly version = '1'
    readonly note = undefined
  }
  const received: unknown[] = []
  const all = resolvers<void>()
  const hear = ({ value }: { value: unknown }) => {
    received.push(value)
    if (received.length === 3) all.resolve()
  }
  for (const name of ['any', 'coerced', 'number'] as const) here.onEvent(name, hear)
  await here.userEvent('any', new Deploy())
  await here.userEvent('coerced', { when: new Date(5) })
  await here.userEvent('number', { n: '5', maybe: undefined })
  await all.promise
  assert.deepEqual(received[0], { version: '1' })
  assert.deepEqual(Object(received[1]).when, new Date(5))
  assert.deepEqual(received[2], { n: 5 })
})

test('needs no argument for a value that may be undefined', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const here = typed(one, {
    events: { reload: z.void(), deploy: z.string() },
    queries: { ping: {}, load: { request: z.number().optional() }, free: { request: z.number() } },
  })
  const received = resolvers<unknown>()
  here.onEvent('reload', ({ value }) => received.resolve(value))
  await here.userEvent('reload')
  assert.equal(await received.promise, undefined)
  here.onQuery('ping', () => 'pong')
  const { answers } = await (await here.query('ping')).finished
  assert.deepEqual(answers, [{ from: 'one', value: 'pong' }])
  ;(await here.query('load', 5, { timeout: 100 })).close()
  // @ts-expect-error: an event of a text needs one
  await assert.rejects(here.userEvent('deploy'), InvalidPayload)
  // @ts-expect-error: this query needs its request
  await assert.rejects(here.query('free'), InvalidPayload)
})

test('reports invalid tags of existing members once', async (t) => {
  const [one, guest] = await Promise.all([
    tolerantMember(t, { nodeName: 'one', tags: { role: 'web' } }),
    tolerantMember(t, { nodeName: 'guest', tags: { role: 'elephant' } }),
  ])
  await guest.join([`127.0.0.1:${one.localMember().port}`])
  while (one.member('guest') === undefined) await once(one, 'member-join')
  const told: string[] = []
  const here = typed(one, ZOD)
  one.on('invalid', ({ what, name, issues }) => told.push(`${what} ${name} ${issues.length}`))
  const stopped = typed(one, ZOD)
  stopped.stop()
  await new Promise((resolve) => setImmediate(resolve))
  assert.deepEqual(told, ['tags guest 1'])
  await guest.setTags({ role: 'db' })
  while (here.tagsOf(one.member('guest') ?? guest.localMember())?.role !== 'db')
    await once(one, 'member-update')
  const again = nextInvalid(one, 'tags')
  await guest.setTags({ role: 'elephant' })
  await again
  assert.deepEqual(told, ['tags guest 1', 'tags guest 1'])
})

test('reports a failed query only to its reader', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one' })
  const here = typed(one, ZOD)
  const unheard: unknown[] = []
  const hear = (error: unknown) => unheard.push(error)
  process.on('unhandledRejection', hear)
  t.after(() => process.off('unhandledRejection', hear))
  const query = await here.query('load', { minutes: 1 })
  const read = assert.rejects(async () => {
    for await (const answer of query.responses()) assert.fail(answer.from)
  }, ClusterClosed)
  await one.shutdown()
  await read
  await new Promise((resolve) => setImmediate(resolve))
  assert.deepEqual(unheard, [])
})

test('rejects an asynchronous schema for tags', async (t) => {
  const one = await tolerantMember(t, { nodeName: 'one', tags: { role: 'web' } })
  typed(one, { tags: z.object({ role: z.string() }).refine(async () => true) })
  const wrong = nextInvalid(one, 'tags')
  await one.setTags({ role: 'db' })
  const { issues } = await wrong
  assert.match(issues[0].message, /must be synchronous/)
})

test('leaves no listeners on the cluster when it is stopped', async (t) => {
  const cluster = await tolerantMember(t, { nodeName: 'one' })
  const count = () => cluster.listenerCount('member-join') + cluster.listenerCount('member-update')
  const before = count()
  for (let i = 0; i < 3; i++) {
    const pool = typed(cluster, ZOD)
    assert.equal(count(), before + 2)
    pool.stop()
  }
  assert.equal(count(), before)
})
