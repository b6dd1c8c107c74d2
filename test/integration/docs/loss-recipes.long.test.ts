/** The recipes that stream published messages tell their clients when messages may have been lost. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'
import { buildSchema, parse, subscribe } from 'graphql'
import { eventually } from '../../support/eventually.ts'
import { addressOf, programFolder } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { freeze } from '../../support/processes/child-process.ts'
import { blockWith } from './pages.ts'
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

test('GraphQL: a subscription completes after a partition, and the next one works', async (t) => {
  const sim = await simulate({ nodes: 2 })
  t.after(() => sim.end())
  const [web, shop] = sim.nodes
  const [code] =
    /^const schema.*(?=^const results)/ms.exec(blockWith('docs/guide/recipes.md', 'buildSchema')) ?? []
  const schema = new Function('cluster', 'buildSchema', `${code}\nreturn schema`)(web.cluster, buildSchema)
  const publish = (status: string) => shop.cluster.publish('orders', { status }, { subject: '42' })
  const follow = async () => {
    const document = parse('subscription { status(order: 42) }')
    const results = await sim.settled(Promise.resolve(subscribe({ schema, document })))
    assert.ok('next' in results)
    await sim.settled(publish('paid'))
    assert.equal((await sim.settled(results.next())).value?.data?.status, 'paid')
    return results
  }
  const isListed = (cluster: Cluster) => cluster.members({ status: 'alive' }).length === 2

  const results = await follow()
  sim.partition([web], [shop])
  await sim.until(() => !isListed(shop.cluster))
  await sim.settled(publish('lost'))
  sim.heal()
  await sim.until(() => isListed(web.cluster) && isListed(shop.cluster))
  await sim.advance('10s')
  await sim.settled(publish('shipped'))
  assert.equal((await sim.settled(results.next())).done, true)
  await (await follow()).return()
})
