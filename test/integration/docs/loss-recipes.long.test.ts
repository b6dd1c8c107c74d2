/** The recipes that stream published messages tell their clients when messages may have been lost. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { simulate } from 'folkmoot/simulator'
import { buildSchema, parse, subscribe } from 'graphql'
import { eventually } from '../../support/eventually.ts'
import { addressOf, programFolder } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { freeze } from '../../support/processes/child-process.ts'
import { blockWith, textOf } from './pages.ts'
import { Program, writeRecipes } from './programs.ts'

test('server-sent events: a page gets resync after a pause of its server', {
  skip: process.platform !== 'linux' && 'needs SIGSTOP and /proc',
}, async (t) => {
  const folder = programFolder()
  writeRecipes('recipes.md', folder)
  const timing = { probeInterval: 500, probeTimeout: 250, suspicionMult: 4 }
  const publisher = await tolerantMember(t, { nodeName: 'publisher', ...timing })
  const server = new Program(t, join(folder, 'events.mjs'), 'web', addressOf(publisher))
  const [url] = await server.prints(/http:\S+(?=\n)/)
  const { body } = await fetch(`${url}/sports`)
  let events = ''
  const collect = new WritableStream({
    write: (text: string) => {
      events += text
    },
  })
  body
    ?.pipeThrough(new TextDecoderStream())
    .pipeTo(collect)
    .catch(() => undefined)
  const publish = (text: string) => publisher.publish('news', text, { subject: 'sports' })
  const receive = (text: string) =>
    eventually(text, () => publish(text).then(() => events.includes(`data: "${text}"`)))
  await receive('before')

  await freeze(server.child)
  await eventually('the failure', () => publisher.member('web')?.status === 'failed')
  await publish('lost')
  events = ''
  server.child.kill('SIGCONT')
  await receive('after')
  assert.match(events, /^event: resync\ndata:\n\n.*^data: "after"/ms)
})

/** The GraphQL recipe runs on `web`. */
async function startGraphql(t: TestContext) {
  const sim = await simulate({ nodes: 3 })
  t.after(() => sim.end())
  const [seed, web, shop] = sim.nodes
  const [code] =
    /^const schema.*(?=^const results)/ms.exec(blockWith('docs/guide/recipes.md', 'buildSchema')) ?? []
  const schema = new Function('cluster', 'buildSchema', `${code}\nreturn schema`)(web.cluster, buildSchema)
  const publish = (status: string, { cluster } = shop) =>
    sim.settled(cluster.publish('orders', { status }, { subject: '42' }))
  const follow = async (publisher = shop) => {
    const document = parse('subscription { status(order: 42) }')
    const results = await sim.settled(Promise.resolve(subscribe({ schema, document })))
    assert.ok('next' in results)
    await publish('paid', publisher)
    assert.equal((await sim.settled(results.next())).value?.data?.status, 'paid')
    return results
  }
  return { sim, seed, web, shop, publish, follow }
}

test('GraphQL: a subscription completes after a partition, and the next one works', async (t) => {
  const { sim, web, shop, publish, follow } = await startGraphql(t)
  const results = await follow()
  sim.partition([web])
  await sim.until(() => shop.cluster.member(web.name)?.status === 'failed')
  await publish('lost')
  sim.heal()
  await sim.until(() => sim.isOneView)
  await sim.advance('10s')
  await publish('shipped')
  assert.equal((await sim.settled(results.next())).done, true)
  await (await follow()).return()
})

test('after a loss that only resync reports, a GraphQL subscription completes, and a page gets resync', async (t) => {
  const { sim, seed, web, shop, publish, follow } = await startGraphql(t)
  await (await follow()).return()
  sim.partition([web])
  await sim.advance('25s')
  const results = await follow(web)
  const [listener] = /^cluster.on\(.*?^}\)/ms.exec(textOf('docs/examples/events.mjs')) ?? []
  const events: string[] = []
  new Function('cluster', 'streams', `${listener}`)(web.cluster, [
    { write: (text: string) => events.push(text) },
  ])
  let reports = 0
  web.cluster.on('messages-lost', () => reports++)
  await publish('lost')
  await sim.settled(shop.cluster.drain())
  shop.kill()
  sim.heal()
  await sim.until(() => sim.isOneView)
  await sim.advance('10s')
  await publish('shipped', seed)
  assert.equal(reports, 0)
  assert.equal(events[0], 'event: resync\ndata:\n\n')
  assert.equal((await sim.settled(results.next())).done, true)
})

test('GraphQL: a subscription outlasts the deploy of a publisher', async (t) => {
  const { sim, shop, publish, follow } = await startGraphql(t)
  const results = await follow()
  const [successor] = await sim.start(1)
  await sim.advance('3s')
  await sim.settled(shop.cluster.drain())
  shop.kill()
  await sim.advance('10s')
  await publish('shipped', successor)
  assert.equal((await sim.settled(results.next())).value?.data?.status, 'shipped')
})
