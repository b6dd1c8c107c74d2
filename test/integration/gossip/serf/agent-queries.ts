/** Queries that a Serf agent sends. Its command line would wait for the whole timeout of each. */
import type { TestContext } from 'node:test'
import { dialAgent } from '../../../../src/cli/connect.ts'
import { eventually } from '../../../support/eventually.ts'
import type { SerfAgent } from '../../../support/processes/serf-agent.ts'

const TIMEOUT_NS = 60_000_000_000

export interface AgentQuery {
  name: string
  payload?: string
  nodes?: string[]
  tags?: Record<string, string>
  requestAck?: boolean
  relayFactor?: number
}

/** Acks and responses keep arriving in this object until the test ends. */
export interface AgentAnswers {
  /** The names of the members, sorted. */
  acks: string[]
  responses: Record<string, string>
}

/** Sends a query, and resolves when it has this number of acks and responses. */
export async function askAgent(
  t: TestContext,
  agent: SerfAgent,
  { name, payload = '', nodes, tags, requestAck = true, relayFactor = 0 }: AgentQuery,
  expected: { acks: number; responses: number },
): Promise<AgentAnswers> {
  const client = await dialAgent(agent.rpc, '')
  t.after(() => client.close())
  const { pushed } = await client.query({
    name,
    payload: Buffer.from(payload),
    filterNodes: nodes ?? null,
    filterTags: tags ?? null,
    requestAck,
    relayFactor,
    timeout: TIMEOUT_NS,
  })
  const answers: AgentAnswers = { acks: [], responses: {} }
  const collect = async () => {
    for await (const { type, from, payload } of pushed) {
      if (type === 'ack') answers.acks = [...answers.acks, from].sort()
      if (type === 'response') answers.responses[from] = Buffer.from(payload ?? []).toString()
    }
  }
  // The connection is closed before the query ends.
  collect().catch(() => undefined)
  await eventually(
    () => `${JSON.stringify(expected)} for ${name} of ${agent.name}, not ${JSON.stringify(answers)}`,
    () => answers.acks.length >= expected.acks && Object.keys(answers.responses).length >= expected.responses,
    { every: 20 },
  )
  return answers
}
