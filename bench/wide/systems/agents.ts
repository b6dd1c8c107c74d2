/** `folkmoot/client` beside an agent of its own, which is Folkmoot's or Serf's. The agent's CPU time counts. */
import { type ChildProcess, spawn } from 'node:child_process'
import { packed, packedCommand } from '../../../test/support/measured/packed.ts'
import { HOST, unusedPort } from '../../../test/support/processes/brokers.ts'
import { killAtExit } from '../../../test/support/processes/child-process.ts'
import { TIMEOUT_MS } from '../../messaging/clients/client.ts'
import { KEY } from '../values.ts'
import type { Open } from './system.ts'

export interface Agent {
  child: ChildProcess
  port: number
  rpcPort: number
}

/** Resolves before the agent listens. */
export async function spawnAgent(
  command: readonly string[],
  name: string,
  flags: readonly string[],
): Promise<Agent> {
  const [port, rpcPort] = [await unusedPort(), await unusedPort()]
  const common = [`-node=${name}`, `-bind=${HOST}:${port}`, `-rpc-addr=${HOST}:${rpcPort}`, `-encrypt=${KEY}`]
  const child = spawn(command[0], [...command.slice(1), 'agent', ...common, ...flags], { stdio: 'ignore' })
  killAtExit(child)
  return { child, port, rpcPort }
}

export function besideAgent(kind: 'Folkmoot' | 'Serf'): Open {
  return async ({ index, seeds }) => {
    const { child, port, rpcPort } = await spawnAgent(
      kind === 'Serf' ? ['serf'] : packedCommand(),
      `n${index}`,
      seeds.map((seed) => `-join=${HOST}:${seed}`),
    )
    const client = await (await packed('client')).connect(`${HOST}:${rpcPort}`, {
      connectTimeout: TIMEOUT_MS,
    })
    return {
      port,
      pid: child.pid,
      serve: ({ topic }) =>
        client.on('query', (query) => query.name === topic && query.respond(query.json<object>())),
      listen: ({ topic }, onMessage) =>
        client.on('user-event', (event) => event.name === topic && onMessage(event.json())),
      caller: ({ via, topic }) =>
        via === 'members'
          ? () => client.agent.members()
          : (value) => client.query(topic, value, { nodes: ['n1'] }).finished,
      publisher:
        ({ topic }) =>
        (value) =>
          client.userEvent(topic, value, { coalesce: false }),
    }
  }
}
