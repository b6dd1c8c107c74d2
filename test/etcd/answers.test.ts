/**
 * What `etcd()` makes of answers that are not those of etcd, and of those that mean something
 * else than their status.
 */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'folkmoot'
import { etcd } from 'folkmoot/etcd'
import { eventually } from '../helpers/eventually.ts'
import { keptLog, standIn } from '../helpers/servers/stand-in.ts'

const PAGE = { status: 200, body: '<html>We will be back soon</html>', index: 0 }

async function member(t: TestContext): Promise<Cluster> {
  const cluster = await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' })
  t.after(() => cluster.shutdown())
  return cluster
}

describe('answers at the address of etcd', { concurrency: 2 }, () => {
  test('nobody leads, and no cluster begins, while a web page answers', async (t) => {
    for (const answer of [PAGE, { ...PAGE, body: { status: 'ok' } }, { ...PAGE, body: '' }]) {
      // Its start blocks this thread, which would make a request time out.
      const cluster = await member(t)
      const { lines, logger } = keptLog()
      await using store = etcd({ url: await standIn(t, () => answer), logger })
      const came: string[] = []
      const note = (what: string) => () => void came.push(what)
      store.lead('job', note('leads')).catch(() => undefined)
      store.meet(cluster, 'shop').then(note('met'), () => undefined)
      await eventually('it says so', () => lines.some((line) => line.includes('this is no answer of etcd')))
      await sleep(300)
      assert.deepEqual(came, [])
    }
  })

  test('addresses are taken as etcdctl takes them', async (t) => {
    const url = await standIn(t, () => PAGE)
    const place = url.replace('http://', '')
    for (const given of [place, `${place},${url}`, ` ${url}\n`]) {
      await using store = etcd({ url: given })
      await assert.rejects(store.seeds('shop')(), (error: Error) => error.message.includes(`${url} (200`))
    }
    assert.throws(() => etcd({ url: 'ftp://10.0.0.5' }), /such as http:\/\/10\.0\.0\.10:2379/)
  })
})
