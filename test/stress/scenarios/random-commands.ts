/** Agents of both kinds under random commands of both command lines. Every command must succeed. */
import { wallClock } from '../../support/processes/child-process.ts'
import { type Program, run } from '../../support/processes/serf-agent.ts'
import type { Scenario, StressPool } from '../pool.ts'
import { AgentMember } from '../pool-members.ts'
import { newKey, oneKey } from './key-rotation.ts'

const AGENTS = 6
/** A key operation is a query, which gossip sometimes fails to bring to a member. It can be repeated. */
const MAX_KEY_ATTEMPTS = 5
const BOUND = 60_000

class Operator {
  count = 0
  key = newKey()
  readonly #pool: StressPool
  readonly #programs: readonly ('folkmoot' | 'serf')[]
  readonly #agents: AgentMember[] = []

  constructor(pool: StressPool) {
    this.#pool = pool
    this.#programs = pool.hasSerf ? ['folkmoot', 'serf'] : ['folkmoot']
  }

  async startAgents(): Promise<void> {
    const pool = this.#pool
    for (let i = 0; i < AGENTS; i++) {
      const kind = this.#programs[i % this.#programs.length]
      const name = `${kind}-${i + 1}`
      const options = pool.optionsOf(name, { key: this.key })
      this.#agents.push(await AgentMember.start(kind, name, pool.machines.next(), options, pool.record))
    }
    pool.add(...this.#agents)
    await pool.start({ folkmoot: 0, serf: 0 })
  }

  /** Runs one command that changes neither the members nor the keys. */
  anyCommand(): Promise<string> {
    const { random } = this.#pool
    const words = this.#pool.pick([
      ['event', `e${random.below(5)}`, 'payload'],
      ['event', '-coalesce=false', 'deploy'],
      ['query', '-timeout=2s', '-format=json', 'load'],
      ['tags', '-set', `round=${random.below(100)}`, '-delete', 'nothing'],
      ['members', '-detailed'],
      ['join', this.#pool.pick(this.#agents).address],
      ['info'],
    ])
    return this.#command(words)
  }

  async leaveAndReturn(): Promise<void> {
    const pool = this.#pool
    const [agent, seed] = pool.pickSome(this.#agents, 2)
    // A Serf agent may miss the leave of another one.
    const expected = pool.record.expectFailure([agent.name])
    await this.#command(['leave'], agent)
    await agent.exited()
    await pool.pause(0, 4_000)
    await agent.restart()
    await this.#command(['join', seed.address], agent)
    await pool.recover(BOUND)
    expected.until = wallClock()
  }

  async rotateKey(): Promise<void> {
    const next = newKey()
    for (const words of [
      ['-install', next],
      ['-use', next],
      ['-remove', this.key],
    ])
      await this.#keys(words)
    this.key = next
    const list = await this.#keys(['-list'])
    if (!list.includes(`${next}  [${AGENTS}/${AGENTS}]`)) throw new Error(`keys -list: ${list}`)
  }

  /** Returns the different outputs of `members` by both command lines at all agents, if there are several. */
  async differingOutputs(): Promise<string[]> {
    const outputs = new Set<string>()
    for (const agent of this.#agents) {
      for (const program of this.#programs) {
        // Serf prints members in any order.
        const lines = (await this.#command(['members'], agent, program)).split('\n')
        outputs.add(
          lines
            .map((line) => line.trim().replace(/ +/g, ' '))
            .sort()
            .join('; '),
        )
      }
    }
    return outputs.size === 1 ? [] : [...outputs]
  }

  async #keys(words: readonly string[]): Promise<string> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#command(['keys', ...words])
      } catch (error) {
        const isUnanswered = /\b[0-5]\/6 nodes reported success/.test(String(error))
        if (!isUnanswered || attempt === MAX_KEY_ATTEMPTS) throw error
      }
    }
  }

  async #command(
    [command, ...args]: readonly string[],
    agent = this.#pool.pick(this.#agents),
    program: Program = this.#pool.pick(this.#programs),
  ): Promise<string> {
    this.count += 1
    const { stdout, stderr, exit } = await run(program, [
      command,
      `-rpc-addr=${agent.rpc}`,
      `-rpc-auth=${agent.token}`,
      ...args,
    ])
    if (exit !== 0)
      throw new Error(`${program} ${command} ${args.join(' ')} at ${agent.name}: ${stdout}${stderr}`)
    return stdout
  }
}

export const commands: Scenario = {
  name: 'commands',
  title: 'Random commands at agents of both kinds',
  about:
    'Three Folkmoot agents and three Serf agents with a key get random commands from both command lines: events, queries, tags, joins, leaves and key rotations. At the end both print the same members at all agents.',
  machines: AGENTS,
  needsFirewall: false,
  duration: 30_000,
  async play(pool) {
    const operator = new Operator(pool)
    await operator.startAgents()
    const until = pool.end()
    let rounds = 0
    do {
      for (let i = 0; i < 5; i++) await operator.anyCommand()
      await operator.rotateKey()
      await operator.leaveAndReturn()
      rounds += 1
    } while (performance.now() < until)
    await pool.recover(BOUND, () => operator.differingOutputs())
    await oneKey(pool, operator.key)
    // A command that fails ends the scenario before this.
    pool.record.check('every command succeeds', `${operator.count} commands in ${rounds} rounds`, 'met')
  },
}
