/**
 * All members of a service restart beside a Serf agent, and beside an agent of this package whose
 * handlers keep the file of a load balancer.
 */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { describe, type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { Cluster } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { folderOf } from '../../../support/local.ts'
import { startMember } from '../../../support/members.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'

const SEEDS = ['seed-1', 'seed-2']
const OTHERS = ['web-1', 'web-2']
const NAMES = [...SEEDS, ...OTHERS]
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** The handlers keep one file for each address, and listen only for what users of Serf listen for. */
function handlersFor(folder: string): string[] {
  const forEach = (command: string) => `while read name ip rest; do ${command} "${folder}/$ip"; done`
  return [`member-join=${forEach('touch')}`, `member-leave,member-failed=${forEach('rm -f')}`].map(
    (handler) => `-event-handler=${handler}`,
  )
}

async function service(t: TestContext) {
  const folder = folderOf(t)
  const ips = new Map(NAMES.map((name) => [name, freshIp()]))
  const members = new Map<string, Cluster>()
  // Like a DNS name, it lists the current addresses of the seeds.
  const seeds = [() => SEEDS.map((name) => `${ips.get(name)}:7946`)]
  const start = async (nodeName: string) => {
    const options = { nodeName, bind: `${ips.get(nodeName)}:7946`, seeds, rejoin: { maxInterval: 2_000 } }
    members.set(nodeName, await startMember(t, { ...options, logger }))
  }
  for (const name of NAMES) await start(name)
  const join = `-retry-join=${ips.get(SEEDS[0])}:7946`
  const [serf, balancer] = await Promise.all([
    SerfAgent.run(t, { name: 'serf', flags: [join] }),
    SerfAgent.run(t, { name: 'balancer', program: 'folkmoot', flags: [join, ...handlersFor(folder)] }),
  ])
  const liveIps = () => [serf.ip, balancer.ip, ...ips.values()].sort()
  const waitForAddresses = async (what: string, list: () => string[] | Promise<string[]>) => {
    let listed: string[] = []
    await eventually(
      () => `${what} lists ${liveIps()}, not ${listed}`,
      async () => {
        listed = (await list()).sort()
        return isDeepStrictEqual(listed, liveIps())
      },
      { within: 60_000, every: 250 },
    )
  }
  return {
    /** Restarts these members at the same time. */
    async restart(names: string[], end: 'leave' | 'announce', address: 'new address' | 'same address') {
      const stop = async (cluster: Cluster) => {
        if (end === 'leave') await cluster.leave()
        await cluster.shutdown({ restart: end === 'announce' })
      }
      await Promise.all(names.map((name) => stop(members.get(name) ?? assert.fail(name))))
      // Serf accepts a new address only after a leave, and gossip must not find the next process.
      if (end === 'leave') for (const name of names) await serf.sees(name, 'left')
      if (address === 'new address') for (const name of names) ips.set(name, freshIp())
      for (const name of names) await start(name)
    },
    async waitForMembers() {
      for (const [name, cluster] of members)
        await waitForAddresses(name, () => cluster.members({ status: 'alive' }).map(({ address }) => address))
    },
    waitForFile: () => waitForAddresses('the file', () => readdirSync(folder)),
    waitForSerf: () =>
      waitForAddresses('Serf', async () =>
        (await serf.members())
          .filter(({ status }) => status === 'alive')
          .map(({ addr }) => addr.split(':')[0]),
      ),
  }
}

describe('a rolling restart', { skip: withoutSerf, concurrency: 2 }, () => {
  test('with new addresses, seeds first and then seeds last, ends in one cluster', async (t) => {
    const { restart, waitForMembers, waitForFile, waitForSerf } = await service(t)
    for (const groups of [[], [SEEDS, OTHERS], [OTHERS, SEEDS]]) {
      for (const group of groups) {
        await restart(group, 'leave', 'new address')
        await waitForMembers()
      }
      await Promise.all([waitForMembers(), waitForSerf(), waitForFile()])
    }
  })

  test('of the seeds at their addresses ends in one cluster, and a move without a leave reaches the file', async (t) => {
    const { restart, waitForMembers, waitForFile, waitForSerf } = await service(t)
    await Promise.all([waitForMembers(), waitForSerf(), waitForFile()])
    await restart(SEEDS, 'leave', 'same address')
    await Promise.all([waitForMembers(), waitForSerf(), waitForFile()])
    await restart([OTHERS[0]], 'announce', 'new address')
    await waitForFile()
  })
})
