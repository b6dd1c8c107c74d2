/** Two members that have failed each other find each other again, without a reconnect or a seed. */
import { test } from 'node:test'
import {
  type NetworkNamespace,
  VirtualNetwork,
  withoutNamespaces,
} from '../../../support/networks/virtual-network.ts'
import { MemberProcess } from '../../../support/processes/member-process.ts'
import { allAlive, joinAll, listsExactly } from '../../../support/processes/test-member.ts'

const DAY_MS = 86_400_000

/** Begins an outage, and returns the function that ends it. */
type Outage = (network: VirtualNetwork, one: NetworkNamespace, two: NetworkNamespace) => () => void

const OUTAGES: Record<string, Outage> = {
  'drops packets'(network) {
    network.drop({})
    return () => network.drop()
  },
  'answers "host unreachable"'(_, one, two) {
    const route = (verb: string) => {
      one.configure(`route ${verb} unreachable ${two.ip}/32`)
      two.configure(`route ${verb} unreachable ${one.ip}/32`)
    }
    route('add')
    return () => route('del')
  },
}

for (const [what, begin] of Object.entries(OUTAGES))
  test(`heals a partition in which the network ${what}`, { skip: withoutNamespaces }, async (t) => {
    const network = new VirtualNetwork(t)
    const [one, two] = [network.add(), network.add()]
    // The notice of its failure would make a member refute, and a pending dial could succeed late.
    const options = {
      threads: 'none',
      rejoin: false,
      reconnectInterval: DAY_MS,
      pushPullInterval: 0,
      gossipToTheDeadTime: 0,
    } as const
    const [a, b] = await Promise.all([
      MemberProcess.start(t, { nodeName: 'a', namespace: one.namespace, ...options }),
      MemberProcess.start(t, { nodeName: 'b', namespace: two.namespace, ...options }),
    ])
    await joinAll([a, b])
    const end = begin(network, one, two)
    await listsExactly(a, `a ${one.ip} alive`, `b ${two.ip} failed`)
    await listsExactly(b, `a ${one.ip} failed`, `b ${two.ip} alive`)
    end()
    await allAlive([a, b])
  })
