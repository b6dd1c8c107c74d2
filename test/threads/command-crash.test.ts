/** An actor that throws while it runs a command is restarted, like one that throws at other input. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Cluster } from 'folkmoot'
import { modulePath } from '../helpers/checkout.ts'
import { folderOf } from '../helpers/local.ts'

const CASES = [
  { actor: 'gossip', type: 'history', call: (cluster: Cluster) => cluster.history() },
  { actor: 'detector', type: 'coordinate', call: (cluster: Cluster) => cluster.coordinate() },
  { actor: 'dispatch', type: 'fingerprints', call: (cluster: Cluster) => cluster.keys.fingerprints() },
] as const

/** A thread file in which the actor throws at each command of this type. */
function faultyThread(t: TestContext, thread: string, actor: string, type: string): string {
  const urlOf = (source: string) => JSON.stringify(pathToFileURL(modulePath(source)))
  const file = join(folderOf(t), 'thread.mjs')
  const code = `import { ${actor[0].toUpperCase()}${actor.slice(1)} as Actor } from ${urlOf(`src/${actor}/${actor}.ts`)}
const { receive } = Actor.prototype
Actor.prototype.receive = function (mail, now) {
  if (mail.command?.type === '${type}') throw new Error('planted')
  receive.call(this, mail, now)
}
await import(${urlOf(`workers/${thread}.ts`)})`
  writeFileSync(file, code)
  return file
}

for (const threads of ['per-actor', 'one'] as const)
  for (const { actor, type, call } of CASES)
    test(`restarts after ${actor} has thrown at the command ${type} (threads: ${threads})`, async (t) => {
      const thread = threads === 'one' ? 'member' : actor
      const workers = { [thread]: faultyThread(t, thread, actor, type) }
      const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads, workers })
      t.after(() => cluster.shutdown())
      const restarted = once(cluster, 'restarted', { signal: AbortSignal.timeout(60_000) })
      await assert.rejects(call(cluster), { code: 'ERR_ACTOR_EXITED', actor })
      const [{ error }] = await restarted
      assert.match(String(error), /planted/)
      assert.ok((await cluster.userEvent('works again')).lamportTime > 0)
    })

test('rejects history() for a name that is not a string', async (t) => {
  const cluster = await Cluster.create({ nodeName: 'one', bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  await assert.rejects(cluster.history(JSON.parse('{ "toString": 1 }')), { code: 'ERR_INVALID_ARGUMENT' })
})
