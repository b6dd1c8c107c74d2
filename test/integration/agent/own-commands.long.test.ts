/** Commands and flags that Serf does not have, each in a cluster with Serf agents. */

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { freeze, isRunning, kill, killAtExit } from '../../support/processes/child-process.ts'
import {
  FOLKMOOT_CLI,
  type Program,
  RPC_TOKEN,
  SerfAgent,
  withoutSerf,
} from '../../support/processes/serf-agent.ts'
import { IS_FULL_MATRIX } from '../../support/scale.ts'
import { withoutProgram } from '../../support/tools.ts'
import { folkmootAt } from '../cli/in-process.ts'
import { startPeer } from './peer.ts'

const KEY = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s='
const OTHER = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8='
const WAIT = { within: 60_000, every: 250 }
const skip = withoutSerf
const folder = temporaryFolder('folkmoot-beyond-')

/** Agents of these kinds, named n1, n2 and so on. All join the first. */
async function pool(
  t: TestContext,
  kinds: readonly Program[],
  args: readonly string[] = [],
): Promise<SerfAgent[]> {
  const first = await SerfAgent.run(t, { program: kinds[0], name: 'n1', flags: args, token: RPC_TOKEN })
  const others = kinds.slice(1).map((kind, i) => {
    return SerfAgent.run(t, {
      program: kind,
      name: `n${i + 2}`,
      flags: [`-join=${first.ip}`, ...args],
    })
  })
  const agents = [first, ...(await Promise.all(others))]
  for (const agent of agents)
    await shows(agent, (statuses) => statuses.filter((status) => status === 'alive').length === kinds.length)
  return agents
}

/** Waits until the statuses in the cluster, in the order of names, are as wanted. */
async function shows(agent: SerfAgent, isWanted: (statuses: string[]) => boolean): Promise<void> {
  await eventually('the statuses', async () => isWanted(await statusesAt(agent)), WAIT)
}

async function statusesAt(agent: SerfAgent): Promise<string[]> {
  const { stdout } = await agent.command('serf', 'members', '-format=json')
  const { members }: { members: { name: string; status: string }[] } = JSON.parse(stdout)
  return members.sort((one, other) => (one.name < other.name ? -1 : 1)).map(({ status }) => status)
}

describe('beyond the original', { concurrency: 2 }, () => {
  test('prints the suspicions and changes of a member with why', {
    skip,
  }, async (t) => {
    const [one, , real] = await pool(t, ['folkmoot', 'serf', 'serf'])
    await real.kill()
    await shows(one, (statuses) => statuses[2] === 'failed')
    const { stdout, exit } = await folkmootAt(one, 'why', 'n3')
    assert.equal(exit, 0)
    for (const line of stdout.trimEnd().split('\n'))
      assert.match(line, /^\d+\.\d s ago +n3 +\S+ +incarnation \d+/)
    assert.match(stdout, /n3 +suspect +incarnation \d+ +by n[12]/)
    assert.match(stdout, /n3 +failed +incarnation \d+ +by n[12]/)
    const { history }: { history: { name: string; accuser: string; ago: number }[] } = JSON.parse(
      (await folkmootAt(one, 'why', '-format=json')).stdout,
    )
    assert.ok(history.some(({ name }) => name === 'n2') && history.some(({ accuser }) => accuser !== ''))
    assert.ok(history.every(({ ago }) => ago >= 0 && ago < 300_000))
    assert.equal((await folkmootAt(one, 'why', 'nobody')).stdout, 'No history of nobody.\n')
    const other = await SerfAgent.run(t, { program: 'serf', name: 'n4' })
    for (const command of ['why', 'doctor']) {
      const foreign = await folkmootAt(other, command)
      assert.equal(foreign.exit, 1)
      assert.match(foreign.stdout, /^Error (reading the history|running doctor): this is a Serf agent/)
    }
  })

  interface Finding {
    level: string
    about: string
    text: string
  }

  async function diagnosis(agent: SerfAgent): Promise<{ findings: Finding[]; exit: number | null }> {
    const { stdout, exit } = await folkmootAt(agent, 'doctor', '-format=json')
    const { findings }: { findings: Finding[] } = JSON.parse(stdout)
    return { findings, exit }
  }

  test('reports problems of the cluster with doctor', {
    skip,
  }, async (t) => {
    const file = join(folder, 'keys.json')
    writeFileSync(file, JSON.stringify([KEY, OTHER]))
    const one = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n1',
      flags: [`-encrypt=${KEY}`],
    })
    const joined = [`-join=${one.ip}`]
    await SerfAgent.run(t, { program: 'serf', name: 'n2', flags: [...joined, `-encrypt=${KEY}`] })
    await shows(one, (statuses) => statuses.length === 2)
    const healthy = await eventually(
      'all is well',
      async () => {
        const found = await diagnosis(one)
        return found.exit === 0 && found.findings.every(({ level }) => level === 'ok') && found
      },
      WAIT,
    )
    assert.deepEqual(
      healthy.findings.map(({ about }) => about),
      ['own health', 'members', 'network', 'versions', 'keys', 'clocks'],
    )
    const shown = (await folkmootAt(one, 'doctor')).stdout
    assert.match(shown, /^ok +network +UDP works in both directions with every live member$/m)
    assert.match(shown, /^ok +keys +every member has the key$/m)

    const late = 'globalThis.was=Date.now;Date.now=()=>was()+5000'
    const [, , doomed] = await Promise.all([
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n3',
        flags: [...joined, `-keyring-file=${file}`],
        env: {
          NODE_OPTIONS: `--import=data:text/javascript,${late}`,
        },
      }),
      SerfAgent.run(t, { program: 'serf', name: 'n4', flags: [...joined, `-encrypt=${KEY}`, '-protocol=4'] }),
      SerfAgent.run(t, { program: 'serf', name: 'n5', flags: [...joined, `-encrypt=${KEY}`] }),
    ])
    await shows(one, (statuses) => statuses.length === 5)
    await doomed.kill()
    await shows(one, (statuses) => statuses[4] === 'failed')
    const wanted: [string, string, RegExp][] = [
      ['problem', 'n5', /has failed/],
      ['warning', 'versions', /4: 1 \(such as n4\)/],
      ['problem', 'keys', /not every key is on all 4 members \(1 of 2 are not\)/],
      ['warning', 'n3', /its clock is (4|5)\d{3} ms off the local clock/],
    ]
    await eventually(
      'each trouble by its name',
      async () => {
        const { findings, exit } = await diagnosis(one)
        const isFound = ([level, about, text]: [string, string, RegExp]) =>
          findings.some(
            (finding) => finding.level === level && finding.about === about && text.test(finding.text),
          )
        return exit === 1 && wanted.every(isFound)
      },
      WAIT,
    )
  })

  test('rotates the keys of a mixed cluster', {
    skip,
  }, async (t) => {
    const agents = await pool(
      t,
      ['folkmoot', IS_FULL_MATRIX ? 'folkmoot' : 'serf', 'serf'],
      [`-encrypt=${KEY}`],
    )
    const [one, , real] = agents
    const keysAt = async (agent: SerfAgent) =>
      [...(await agent.command('serf', 'keys', '-list')).stdout.matchAll(/(\S+=) +\[(\d+)\/(\d+)\]/g)].map(
        ([, ...cells]) => cells.join(' '),
      )
    const rotated = await folkmootAt(one, 'keys', '-grace=500ms', 'rotate')
    assert.equal(rotated.exit, 0, rotated.stdout)
    assert.equal(rotated.stdout, '==> All members use the new key; 1 old keys removed.\n')
    const [held, ...more] = await keysAt(real)
    assert.match(held, / 3 3$/)
    assert.deepEqual(more, [])
    assert.ok(!held.startsWith(KEY))
    for (const agent of agents) assert.deepEqual(await statusesAt(agent), ['alive', 'alive', 'alive'])

    await freeze(real.child)
    const stopped = await folkmootAt(one, 'keys', '-format=json', '-grace=500ms', 'rotate')
    real.child.kill('SIGCONT')
    assert.equal(stopped.exit, 1, stopped.stdout)
    const { silent, key }: { silent: string[]; key: string } = JSON.parse(stopped.stdout)
    assert.deepEqual(silent, ['n3'])
    // n3 may have been declared failed meanwhile, and confirms only when it is back.
    let output = ''
    const isRotated = async () => {
      const { exit, stdout } = await folkmootAt(one, 'keys', '-grace=500ms', 'rotate', key)
      output = stdout
      return exit === 0
    }
    await eventually(() => `the rotation continues with that key: ${output}`, isRotated, WAIT)
    await eventually('one key', async () => (await keysAt(real)).join() === `${key} 3 3`, WAIT)
    const foreign = await folkmootAt(real, 'keys', 'rotate')
    assert.match(foreign.stdout, /^Error rotating keys: this is a Serf agent/)
  })

  test('keeps clusters apart by -label', {
    skip,
  }, async (t) => {
    const lenientFlags = ['-label=red', '-skip-inbound-label-check']
    const [one, lenient, real, mate, other] = await Promise.all([
      SerfAgent.run(t, { program: 'folkmoot', name: 'n1', flags: ['-label=red'] }),
      SerfAgent.run(t, { program: 'folkmoot', name: 'n2', flags: lenientFlags }),
      SerfAgent.run(t, { program: 'serf', name: 'n3' }),
      startPeer(t, 'n4', { label: 'red' }),
      startPeer(t, 'n5', { label: 'blue' }),
    ])
    await mate.join([one.ip])
    assert.deepEqual(await statusesAt(one), ['alive', 'alive'])
    const refused = [
      await folkmootAt(one, 'join', other.localMember().address),
      await folkmootAt(real, 'join', one.ip),
    ]
    for (const { stdout, exit } of refused) {
      assert.equal(exit, 1, stdout)
      assert.match(stdout, /^Error joining the cluster: 1 error occurred:/)
    }
    // Serf agents send no labels. So their bytes look as if a proxy had removed the label.
    assert.equal((await real.command('serf', 'join', lenient.ip)).exit, 0)
    assert.equal((await statusesAt(one)).length, 2)
  })

  // This needs -no-verify-incoming and -no-verify-outgoing.
  test('joins plain members during a change to encryption', {
    skip,
  }, async (t) => {
    const [plain, strict, both, sendsPlain, acceptsPlain] = await Promise.all([
      SerfAgent.run(t, { program: 'serf', name: 'n1' }),
      SerfAgent.run(t, { program: 'folkmoot', name: 'n2', flags: [`-encrypt=${KEY}`] }),
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n3',
        flags: [`-encrypt=${KEY}`, '-no-verify-incoming', '-no-verify-outgoing'],
      }),
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n4',
        flags: [`-encrypt=${KEY}`, '-no-verify-outgoing'],
      }),
      SerfAgent.run(t, {
        program: 'folkmoot',
        name: 'n5',
        flags: [`-encrypt=${KEY}`, '-no-verify-incoming'],
      }),
    ])
    assert.equal((await folkmootAt(strict, 'join', plain.ip)).exit, 1)
    assert.equal((await folkmootAt(plain, 'join', strict.ip)).exit, 1)
    assert.equal(
      (await folkmootAt(plain, 'join', sendsPlain.ip)).exit,
      1,
      'it sends plain text and accepts only encrypted messages',
    )
    assert.equal((await folkmootAt(both, 'join', plain.ip)).exit, 0)
    await shows(plain, (statuses) => statuses.join() === 'alive,alive')
    assert.equal((await folkmootAt(strict, 'join', both.ip)).exit, 1, 'it answers in plain text')
    assert.equal((await folkmootAt(strict, 'join', acceptsPlain.ip)).exit, 0)
  })

  const knows = (agent: SerfAgent, name: string) =>
    eventually(
      `${agent.name} finds ${name}`,
      async () => new RegExp(`^${name} .*alive`, 'm').test((await agent.command('serf', 'members')).stdout),
      WAIT,
    )

  test('finds its cluster again by the snapshot after a crash', {
    skip,
  }, async (t) => {
    const seed = await SerfAgent.run(t, { program: 'serf', name: 'n1' })
    const lives: [string, Program, Program][] = [
      ['n2', 'serf', 'folkmoot'],
      ['n3', 'folkmoot', 'serf'],
    ]
    if (IS_FULL_MATRIX) lives.push(['n4', 'folkmoot', 'folkmoot'])
    await Promise.all(
      lives.map(async ([name, before, after]) => {
        const args = [`-snapshot=${join(folder, name)}`]
        const first = await SerfAgent.run(t, { program: before, name, flags: [...args, `-join=${seed.ip}`] })
        await knows(first, 'n1')
        const isWritten = async () => {
          // Serf writes its buffer only when it appends a line, which a quiet cluster never causes.
          if (before === 'serf') await first.event('flush', '', { coalesce: false })
          return readFileSync(join(folder, name), 'utf8').includes('alive: n1 ')
        }
        await eventually('the snapshot', isWritten, WAIT)
        await first.kill()
        await knows(await SerfAgent.run(t, { program: after, name, flags: args, ip: first.ip }), 'n1')
      }),
    )
  })

  test('dials no members of the snapshot after a leave, unless -rejoin is set', { skip }, async (t) => {
    const seed = await SerfAgent.run(t, { program: 'serf', name: 'n1' })
    const args = [`-snapshot=${join(folder, 'left')}`]
    const first = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n2',
      flags: [...args, `-join=${seed.ip}`],
    })
    await knows(first, 'n1')
    assert.equal((await folkmootAt(first, 'leave')).exit, 0)
    await first.ended()
    // The seed itself would gossip to a member that has just left, and bring it back.
    await seed.kill()
    let dials = 0
    const server = createServer((socket) => {
      dials += 1
      socket.destroy()
    })
    server.listen(7946, seed.ip)
    await once(server, 'listening')
    t.after(() => server.close())
    const second = await SerfAgent.run(t, { program: 'folkmoot', name: 'n2', flags: args, ip: first.ip })
    await second.prints('Received event: member-join')
    second.child.kill('SIGINT')
    assert.equal(await second.ended(), 0)
    assert.equal(dials, 0)
    const third = await SerfAgent.run(t, {
      program: 'folkmoot',
      name: 'n2',
      flags: [...args, '-rejoin'],
      ip: first.ip,
    })
    await eventually('a dial', () => dials > 0, WAIT)
    await third.prints('[INFO] serf: Ignoring previous leave in snapshot')
  })

  test('ends with status 0 when it starts with a taken name', {
    skip,
  }, async (t) => {
    const [one, two] = await pool(t, ['serf', 'serf'])
    const rival = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
    await one.command('serf', 'join', rival.ip)
    await folkmootAt(rival, 'join', two.ip)
    await rival.prints('[WARN] agent: Serf shutdown detected, quitting', 60_000)
    assert.equal(await rival.ended(), 0)
    assert.deepEqual(await statusesAt(two), ['alive', 'alive'])
  })

  test('updates the table of members -watch until an interrupt', {
    skip: withoutProgram('script'),
  }, async (t) => {
    const agent = await SerfAgent.run(t, { program: 'folkmoot', name: 'n1' })
    const words = [process.execPath, FOLKMOOT_CLI, 'members', '-watch', `-rpc-addr=${agent.rpc}`]
    const watch = (program: string, args: string[]) => {
      const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
      killAtExit(child)
      t.after(() => kill(child))
      const seen = { text: '', child }
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        seen.text += text
      })
      return seen
    }
    // With `exec` the command replaces the shell. A shell that stays would be ended by Ctrl-C.
    const terminal = watch('script', ['-qefc', `stty rows 7 && exec ${words.join(' ')}`, '/dev/null'])
    const piped = watch(words[0], words.slice(1))
    for (const seen of [terminal, piped]) await eventually('n1', () => seen.text.includes('n1  '), WAIT)
    const pictures = () => terminal.text.split('\u001b[H\u001b[2J').slice(1)
    const shows = (lines: RegExp) =>
      eventually(String(lines), () => pictures().some((text) => lines.test(text)), WAIT)
    // The window has room for one event, and the agent coalesces events. So each change waits for
    // the line of the one before. The join of n1 can still share a line with that of n2.
    const other = await startPeer(t, 'n2', { tags: { role: 'db' } })
    await other.join([agent.ip])
    await shows(/\nn2 +\S+ +alive .* s ago +role=db\r\n\r\n\d+ s ago {2}.*n2 joined\r\n/)
    assert.equal((await folkmootAt(agent, 'tags', '-set=role=web')).exit, 0)
    await shows(/\nn1 +\S+ +alive .* s ago +role=web\r\nn2 .*\r\n\r\n\d+ s ago {2}n1 changed tags/)
    await shows(/^MEMBER +ADDRESS +STATUS +ROUND TRIP +CHANGED +TAGS\r\n/)
    await shows(/\nn2 +\S+ +alive +\d+\.\d+ ms {2}/)
    await eventually('n2 in the pipe', () => /\nn1 .*\nn2 .*role=db\n/.test(piped.text), WAIT)
    assert.ok(!piped.text.includes('\u001b'))
    await other.shutdown()
    await shows(/TAGS\r\nn2 +\S+ +failed .*\r\nn1 .*\r\n\r\n\d+ s ago {2}n2 failed · suspected by n1\r\n/)
    for (const text of pictures()) assert.doesNotMatch(text, /\nn2 +\S+ +failed .* ms /)
    for (const text of pictures()) assert.ok(text.split('\n').length <= 7, 'it fits the window')
    // The character that a terminal turns into an interrupt.
    terminal.child.stdin?.write('\u0003')
    piped.child.kill('SIGINT')
    for (const { child } of [terminal, piped]) {
      await eventually('the command exits', () => !isRunning(child), WAIT)
      assert.equal(child.exitCode, 0)
    }
  })
})
