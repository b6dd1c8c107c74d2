/** Members for the messaging tests. They are stopped after the test. */
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions } from 'folkmoot'
import { addressOf, LOAD_TOLERANT } from '../../support/local.ts'
import { tolerantMember } from '../../support/members.ts'
import { MessagingProcess } from '../../support/processes/messaging-process.ts'

/** Request options for a test that is not about timeouts. */
export const PATIENT = { timeout: 120_000 }

export const ENCRYPTIONS: Readonly<Record<string, ClusterOptions>> = {
  'without keys': {},
  'with keys': { encryptionKeys: [Buffer.alloc(32, 7).toString('base64')] },
}

/** Two members in the process of the test that list each other. */
export async function localPair(t: TestContext): Promise<[Cluster, Cluster]> {
  const [one, two] = [
    await tolerantMember(t, { nodeName: 'one' }),
    await tolerantMember(t, { nodeName: 'two' }),
  ]
  await two.join([addressOf(one)])
  await one.waitFor({}, 2)
  return [one, two]
}

/** A member in another process that has joined `seed`. */
export async function remoteMember(
  t: TestContext,
  seed: Cluster,
  nodeName: string,
  options: ClusterOptions,
): Promise<MessagingProcess> {
  const member = new MessagingProcess()
  t.after(() => member.kill())
  await member.start({ nodeName, ...LOAD_TOLERANT, ...options }, addressOf(seed))
  await seed.waitFor({ name: nodeName, ready: true }, 1)
  return member
}
