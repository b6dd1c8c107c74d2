/**
 * Discovery by multicast DNS on a network of its own: agents of this package and of Serf find each
 * other, and the packets equal those of Serf's mdns package.
 */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { hostname } from 'node:os'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../../support/eventually.ts'
import { ipv4Bytes } from '../../../support/messages.ts'
import { type Machine, VirtualNetwork, withoutNamespaces } from '../../../support/networks/virtual-network.ts'
import { killAtExit } from '../../../support/processes/child-process.ts'
import { type Program, SerfAgent, withoutSerf } from '../../../support/processes/serf-agent.ts'
import { allAlive } from '../../../support/processes/test-member.ts'
import { IS_FULL_MATRIX } from '../../../support/scale.ts'

const WAIT = { within: 30_000, every: 500 }
const skip = withoutNamespaces || withoutSerf

/**
 * Adds a machine with multicast routes of both families, since a Serf agent fails if one
 * is missing.
 */
async function addMachine(network: VirtualNetwork): Promise<Machine> {
  const machine = network.add()
  machine.configure('-4 route add 224.0.0.0/4 dev eth0; -6 route add ff02::/16 dev eth0 table local')
  // An IPv6 address sends nothing until the check for duplicates is over.
  await eventually('an address', () => {
    const { stdout } = spawnSync('ip', ['-n', machine.namespace, '-6', 'addr', 'show', 'dev', 'eth0'], {
      encoding: 'utf8',
    })
    return stdout.includes('fe80') && !stdout.includes('tentative')
  })
  return machine
}

function startAgent(
  t: TestContext,
  program: Program,
  machine: Machine,
  name: string,
  flags: readonly string[],
) {
  return SerfAgent.run(t, { program, name, ...machine, flags })
}

const IPV6_ALONE = '-mdns-disable-ipv4'
const PAIRS: [string, Program, Program, string[]][] = [
  ['is found by a Serf agent', 'folkmoot', 'serf', []],
  ['finds a Serf agent', 'serf', 'folkmoot', []],
  ['finds a Serf agent over IPv6 only', 'serf', 'folkmoot', [IPV6_ALONE]],
]
if (IS_FULL_MATRIX)
  PAIRS.push(
    ['TestCommandRun_mDNS', 'folkmoot', 'folkmoot', []],
    ['is found by a Serf agent over IPv6 only', 'folkmoot', 'serf', [IPV6_ALONE]],
  )

describe('discovery', { concurrency: 2 }, () => {
  for (const [what, first, second, flags] of PAIRS) {
    const flagsOf = (kind: Program) => ['-discover=clu', ...(kind === 'folkmoot' ? flags : [])]
    test(`${what}: ${second} asks, ${first} answers`, { skip }, async (t) => {
      const network = new VirtualNetwork(t)
      const [one, two] = await Promise.all([addMachine(network), addMachine(network)])
      const answering = await startAgent(t, first, one, 'n1', flagsOf(first))
      // The second agent asks at its start. The first asks again only after a minute.
      const asking = await startAgent(t, second, two, 'n2', flagsOf(second))
      await eventually(
        'found by the one that asked',
        () => /agent\.mdns: Joined [12] hosts/.test(asking.output),
        WAIT,
      )
      await allAlive([answering, asking])
    })
  }

  /**
   * A program for a namespace. It prints each packet of the multicast group as `heard HEX`. It
   * sends the questions in its arguments repeatedly from a port of its own, and prints each answer
   * to it as `answer HEX`.
   */
  const LISTENER = `
const { createSocket } = require('node:dgram')
const group = createSocket({ type: 'udp4', reuseAddr: true })
group.on('message', (packet) => console.log('heard', packet.toString('hex')))
group.bind(5353, () => group.addMembership('224.0.0.251'))
const asker = createSocket('udp4')
asker.on('message', (packet) => console.log('answer', packet.toString('hex')))
const questions = process.argv.slice(1)
if (questions.length > 0) setInterval(() => {
  for (const hex of questions) asker.send(Buffer.from(hex, 'hex'), 5353, '224.0.0.251')
}, 300)
`

  function listen(t: TestContext, { namespace }: Machine, ...questions: string[]): () => string {
    const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, '-e', LISTENER, ...questions], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    killAtExit(child)
    t.after(() => {
      child.kill('SIGKILL')
    })
    let output = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
    return () => output
  }

  /** Packets of Serf agents: cluster `clu`, node `md1` at 127.0.2.21, machine `vm`. */
  const QUESTION = 'db4100000001000000000000095f736572665f636c75045f746370056c6f63616c00000c0001'
  const ANSWER =
    '000084000000000400000000095f736572665f636c75045f746370056c6f63616c00000c0001000000780006036d6431c00cc02c0021000100000078000a000a00011f0a02766d00c044000100010000007800047f000215c02c0010000100000078001312536572662027636c752720636c7573746572'
  const ANSWER_TO_UNICAST = ANSWER.replace(/^0000/, 'db41')

  /**
   * The records of a packet with their names written out, since the two encoders place
   * pointers differently.
   */
  function recordsOf(hex: string): { head: string; records: string[] } {
    const bytes = Buffer.from(hex, 'hex')
    const name = (at: number): { text: string; end: number } => {
      const length = bytes[at]
      if (length === 0) return { text: '', end: at + 1 }
      if (length >= 0xc0) return { text: name(bytes.readUInt16BE(at) & 0x3fff).text, end: at + 2 }
      const rest = name(at + 1 + length)
      return { text: `${bytes.toString('utf8', at + 1, at + 1 + length)}.${rest.text}`, end: rest.end }
    }
    const records: string[] = []
    let at = 12
    for (let i = 0; i < bytes.readUInt16BE(6); i++) {
      const { text, end } = name(at)
      const type = bytes.readUInt16BE(end)
      const data = end + 10
      at = data + bytes.readUInt16BE(end + 8)
      const fixed = bytes.toString('hex', end, end + 8)
      const value =
        type === 12
          ? name(data).text
          : type === 33
            ? `${bytes.toString('hex', data, data + 6)} ${name(data + 6).text}`
            : bytes.toString('hex', data, at)
      records.push(`${text} ${fixed} ${value}`)
    }
    return { head: hex.slice(0, 24), records }
  }

  test('sends the questions and answers that Serf sends', {
    skip,
  }, async (t) => {
    const network = new VirtualNetwork(t)
    const [one, two, three] = await Promise.all([
      addMachine(network),
      addMachine(network),
      addMachine(network),
    ])
    // The high bit of the class asks for a direct answer, which then has the id of the question.
    const unicast = QUESTION.replace(/0001$/, '8001')
    const received = listen(t, three, QUESTION, unicast)
    await eventually('the listener', () => received().includes('heard'), WAIT)
    await startAgent(t, 'folkmoot', one, 'md1', ['-discover=clu'])
    const asked = () => [...received().matchAll(/^heard (?!db41)(\S+)\n/gm)].map(([, hex]) => hex)
    await eventually(
      'a question and two answers',
      () =>
        asked().length > 0 &&
        [/^answer 0000.*\n/m, /^answer db41.*\n/m].every((line) => line.test(received())),
      WAIT,
    )
    for (const question of asked()) assert.equal(question.slice(4), QUESTION.slice(4))

    const ip = Buffer.from(ipv4Bytes(one.ip)).toString('hex')
    const here = (hex: string) => {
      const { head, records } = recordsOf(hex)
      return {
        head,
        records: records.map((record) =>
          record
            .replace('vm. ', `${hostname()}. `)
            .replace(/vm\.$/, `${hostname()}.`)
            .replace('7f000215', ip),
        ),
      }
    }
    const answers = () => [...received().matchAll(/^answer (\S+)\n/gm)].map(([, hex]) => recordsOf(hex))
    const byHead = (head: string) => answers().find((answer) => answer.head.startsWith(head))
    assert.deepEqual(byHead('0000'), here(ANSWER))
    assert.deepEqual(byHead('db41'), here(ANSWER_TO_UNICAST))

    // The Serf agent in the same cluster gets the same question.
    await startAgent(t, 'serf', two, 'md2', ['-discover=clu'])
    const named = (answer: { records: string[] }) =>
      answer.records.some((record) => record.startsWith('md2.'))
    const isTheirs = (answer: ReturnType<typeof recordsOf>) => named(answer) && answer.head.startsWith('0000')
    const theirs = await eventually('an answer of the real one', () => answers().find(isTheirs), WAIT)
    const ours = byHead('0000')
    const other = Buffer.from(ipv4Bytes(two.ip)).toString('hex')
    assert.deepEqual(theirs, {
      head: ours?.head,
      records: ours?.records.map((record) => record.replaceAll('md1.', 'md2.').replace(ip, other)),
    })
  })
})
