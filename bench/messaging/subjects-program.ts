/** A publisher or a subscriber of the section `subjects`. The first argument names the build to run. */
import type { Cluster } from 'folkmoot'
import { serveCalls } from '../../test/harness/processes/child-process.ts'

const library: { Cluster: typeof Cluster } = await import(process.argv[2])
const PAYLOAD = JSON.stringify({ text: 'x'.repeat(88) })
/** A prime, so that consecutive messages have distant subjects. */
const STEP = 7_919

let cluster: Cluster
let received = 0
let onReceived = (): void => undefined

const subjectOf = (index: number): string => `eu.${String(index).padStart(6, '0')}`

const functions = {
  /** Returns the address of the member. */
  async start(nodeName: string, seeds: string[]): Promise<string> {
    cluster = await library.Cluster.create({ nodeName, bind: '127.0.0.1:0' })
    if (seeds.length > 0) await cluster.join(seeds)
    return `127.0.0.1:${cluster.localMember().port}`
  },

  /** With no subjects, to the whole topic. */
  subscribe(subjects: number): void {
    const handler = (): void => {
      received += 1
      onReceived()
    }
    if (subjects === 0) cluster.subscribe('orders', handler)
    for (let i = 0; i < subjects; i++) cluster.subscribe('orders', () => handler(), { subject: subjectOf(i) })
  },

  async publish(count: number, subjects: number): Promise<void> {
    for (let i = 0; i < count; i++)
      await cluster.publish(
        'orders',
        PAYLOAD,
        subjects === 0 ? undefined : { subject: subjectOf((i * STEP) % subjects) },
      )
  },

  receive: (total: number) =>
    new Promise<void>((resolve) => {
      onReceived = () => (received >= total ? resolve() : undefined)
      onReceived()
    }),

  /** Of all threads, in microseconds. */
  cpu(): number {
    const { user, system } = process.cpuUsage()
    return user + system
  },
}

export type SubjectFunctions = typeof functions

serveCalls(functions)
