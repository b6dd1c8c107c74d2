import type { TestContext } from 'node:test'
import { addressOf } from '../../../support/local.ts'
import { tolerantMember } from '../../../support/members.ts'

/** A late response to a ping moves no name, and the next push/pull shows the conflict again. */
const STEADFAST = { threads: 'none', deadNodeReclaimTime: 0, pushPullInterval: 1_000 } as const

/** Lets the member at this address lose its name to a cluster that has it already. */
export async function takeName(t: TestContext, name: string, address: string): Promise<void> {
  const [rival, ...voters] = await Promise.all(
    [name, 'voter-1', 'voter-2'].map((nodeName) => tolerantMember(t, { nodeName, ...STEADFAST })),
  )
  for (const voter of voters) await voter.join([addressOf(rival)])
  await rival.waitFor({ status: 'alive' }, 3)
  voters[0].join([address]).catch(() => undefined)
}
