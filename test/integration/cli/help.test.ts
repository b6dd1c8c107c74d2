/** The help, and the errors for wrong commands. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseFlags } from '../../../src/agent/go/flags.ts'
import { allCommands } from '../../../src/cli/commands/index.ts'
import { run } from '../../support/processes/serf-agent.ts'

test('prints help that was asked for to standard output', async () => {
  for (const args of [['--help'], ['help'], ['members', '--help'], ['help', 'members']]) {
    const { stdout, stderr, exit } = await run('folkmoot', args)
    assert.deepEqual([exit, stderr], [0, ''], args.join(' '))
    assert.match(stdout, /^Usage: folkmoot /)
  }
  const [a, b] = await Promise.all([run('folkmoot', ['keys', '-h']), run('folkmoot', ['help', 'keys'])])
  assert.equal(a.stdout, b.stdout)
})

test('suggests a command for an unknown one', async () => {
  const { stdout, stderr, exit } = await run('folkmoot', ['membres'])
  assert.deepEqual([exit, stdout], [127, ''])
  assert.match(stderr, /^Unknown command: "membres"\. Did you mean members\?/)
  assert.equal((await run('folkmoot', ['help', 'nothing-like-it'])).exit, 127)
})

test('points from watch to members -watch', async () => {
  assert.match((await run('folkmoot', ['watch'])).stderr, /Did you mean members -watch\?/)
})

test('points from a word to the flag of the same name', async () => {
  const { stdout, stderr, exit } = await run('folkmoot', ['keys', 'list'])
  assert.deepEqual([exit, stderr], [1, 'Did you mean keys -list?\n'])
  assert.match(stdout, /^Usage: folkmoot keys/)
})

test('prints how to start an agent when none listens', async () => {
  const { stdout, stderr, exit } = await run('folkmoot', ['members', '-rpc-addr=127.0.0.1:1'])
  // Scripts compare this line with that of Serf.
  assert.equal(stdout, 'Error connecting to Serf agent: dial tcp 127.0.0.1:1: connect: connection refused\n')
  assert.match(stderr, /Call serveAgent\(\) in your service, start "folkmoot agent"/)
  assert.equal(exit, 1)
})

test('shows an example with valid flags for every command', async () => {
  for (const [name, load] of Object.entries(allCommands(() => '0.0.0'))) {
    const { examples, flags } = await load()
    assert.notEqual(examples.length, 0, name)
    for (const example of examples) {
      const [command, ...args] = example.split(' ')
      assert.equal(command, name)
      parseFlags(flags, args)
    }
  }
})
