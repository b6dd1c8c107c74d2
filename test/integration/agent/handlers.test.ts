/**
 * Event handlers: their input, their order, and that one which hangs does not hold up the others.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type AgentEvent,
  isValid,
  parseFilters,
  parseHandler,
  passes,
  shownHandler,
} from '../../../src/agent/event-filters.ts'
import { EventHandlers, scriptEnvironment, stdinOf } from '../../../src/agent/event-handlers.ts'
import { runScript } from '../../../src/agent/process/run-script.ts'
import { modulePath } from '../../support/checkout.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { withoutMounts } from '../../support/platform.ts'
import { textOf, utf8 } from '../../support/text.ts'

const SELF = { name: 'n1', tags: { role: 'web', 'data-center': 'east' } }

function user(name: string, payload = ''): AgentEvent {
  return { kind: 'user', name, lTime: 1, payload: utf8(payload), coalesce: false }
}

test('TestParseEventFilter: empty is everything; lists; user:x and query:x name one event', () => {
  assert.deepEqual(parseFilters(''), [{ kind: '*', name: '' }])
  assert.deepEqual(parseFilters('member-join,user:deploy,query:'), [
    { kind: 'member-join', name: '' },
    { kind: 'user', name: 'deploy' },
    { kind: 'query', name: '' },
  ])
})

test('TestEventScriptValid: seven types and «*», in their own case', () => {
  const valid = [
    '*',
    'member-join',
    'member-leave',
    'member-failed',
    'member-update',
    'member-reap',
    'user',
    'query',
    'user:x',
  ]
  for (const one of valid) assert.ok(parseFilters(one).every(isValid), one)
  for (const one of ['User', 'member', 'Query', ' user', 'user,', 'member-join:x'])
    assert.ok(!parseFilters(one).every(isValid), one)
})

test('TestEventScriptInvoke: type and name must match', () => {
  const [filter] = parseFilters('user:deploy')
  assert.ok(passes(filter, 'user', 'deploy'))
  assert.ok(!passes(filter, 'user', 'other'))
  assert.ok(!passes(filter, 'query', 'deploy'))
  assert.ok(passes(parseFilters('*')[0], 'member-reap', ''))
})

test('TestParseEventScript: split at the first «=», one handler for each filter', () => {
  assert.deepEqual(parseHandler('foo.sh'), [{ filter: { kind: '*', name: '' }, script: 'foo.sh' }])
  assert.deepEqual(parseHandler('=x'), [{ filter: { kind: '*', name: '' }, script: 'x' }])
  assert.deepEqual(
    parseHandler('member-join,user:deploy=A=1 x').map(({ script }) => script),
    ['A=1 x', 'A=1 x'],
  )
  assert.deepEqual(parseHandler('FOO=1 ./x')[0].filter, { kind: 'FOO', name: '' })
})

test('TestScriptEventHandler: environment and one line for each member, tabs and newlines made harmless', () => {
  const member = {
    port: 1,
    status: 'alive',
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
  }
  const event: AgentEvent = {
    kind: 'member-join',
    members: [
      { ...member, name: 'a\tb\nc', addr: Uint8Array.of(10, 0, 0, 1), tags: { role: 'x\ny', dc: 'east' } },
    ],
  }
  assert.equal(textOf(stdinOf(event)), 'a\\tb\\nc\t10.0.0.1\tx\\ny\trole=x\\ny,dc=east\n')
  assert.deepEqual(scriptEnvironment(event, SELF), {
    SERF_EVENT: 'member-join',
    SERF_SELF_NAME: 'n1',
    SERF_SELF_ROLE: 'web',
    SERF_TAG_ROLE: 'web',
    SERF_TAG_DATA_CENTER: 'east',
  })
})

test('TestScriptUserEventHandler: name, time, and the payload with a newline', () => {
  assert.equal(textOf(stdinOf(user('deploy', 'v1'))), 'v1\n')
  assert.equal(textOf(stdinOf(user('deploy', 'v1\n'))), 'v1\n')
  assert.equal(textOf(stdinOf(user('deploy'))), '')
  const env = scriptEnvironment(user('deploy'), SELF)
  assert.deepEqual([env.SERF_EVENT, env.SERF_USER_EVENT, env.SERF_USER_LTIME], ['user', 'deploy', '1'])
})

/** Handlers that run in the real shell, and their log lines. */
function handlersOf(scripts: string[], limits = { timeout: 20_000, concurrency: 1 }) {
  const lines: string[] = []
  const specs = scripts.flatMap(parseHandler)
  const handlers = new EventHandlers(specs, limits, {
    run: runScript,
    // No warnings about slow scripts, since a busy machine can slow down any script.
    schedule: () => () => undefined,
    log: (level, line) => lines.push(`${level} ${line}`),
    took: () => undefined,
    now: () => performance.now(),
  })
  return { handlers, lines }
}

const until = (holds: () => boolean) => eventually('what is waited for', holds, { within: 20_000, every: 20 })

test('runs scripts in order, with their environment and input', async () => {
  const { handlers, lines } = handlersOf(['user=read x; echo "$SERF_USER_EVENT:$x"; exit 3'])
  handlers.handle(user('first', 'one'), SELF)
  handlers.handle(user('second', 'two'), SELF)
  await until(() => lines.length === 4)
  assert.deepEqual(lines, [
    "DEBUG agent: Event 'user' script output: first:one\n",
    "ERR agent: Error invoking script 'read ... (user)': exit status 3",
    "DEBUG agent: Event 'user' script output: second:two\n",
    "ERR agent: Error invoking script 'read ... (user)': exit status 3",
  ])
})

test('never runs names or payloads as commands', async () => {
  const { handlers, lines } = handlersOf(['user=cat'])
  const evil = '$(touch /tmp/folkmoot-owned); `id`; \'"\n'
  handlers.handle(user(evil, evil), { name: evil, tags: { [evil]: evil } })
  await until(() => lines.length === 1)
  assert.equal(lines[0], `DEBUG agent: Event 'user' script output: ${evil}`)
})

test('kills a script that hangs, with all its child processes', async () => {
  const { handlers, lines } = handlersOf(['user=sleep 600 & sleep 600'], { timeout: 300, concurrency: 1 })
  handlers.handle(user('slow'), SELF)
  await until(() => lines.some((line) => line.endsWith('killed after 300 ms')))
})

test('runs another handler while a script waits', async (t) => {
  const file = join(folderOf(t), 'released')
  const { handlers, lines } = handlersOf([
    `user:slow=until [ -e ${file} ]; do sleep 0.05; done; echo released`,
    `user:fast=touch ${file}`,
  ])
  handlers.handle(user('slow'), SELF)
  handlers.handle(user('fast'), SELF)
  await until(() => lines.some((line) => line.endsWith('output: released\n')))
})

test('TestScriptQueryEventHandler: output of a script that succeeds is the answer, of one that fails is not', async () => {
  const answers: string[] = []
  const query = (name: string): AgentEvent => ({
    kind: 'query',
    name,
    lTime: 42,
    payload: null,
    deadlineAt: Number.POSITIVE_INFINITY,
    respond: async (answer) => {
      answers.push(textOf(answer))
    },
  })
  const { handlers, lines } = handlersOf([
    'query:good=echo "$SERF_QUERY_NAME $SERF_QUERY_LTIME"',
    'query:bad=echo no; exit 1',
    'query:mute=true',
  ])
  for (const name of ['good', 'bad', 'mute']) handlers.handle(query(name), SELF)
  await until(() => lines.filter((line) => line.startsWith('DEBUG')).length === 3)
  assert.deepEqual(answers, ['good 42\n'])
})

/** Handlers whose scripts end when the test ends them, with a clock that the test moves. */
function heldHandlers(scripts: string[], concurrency: number) {
  const lines: string[] = []
  const ran: string[] = []
  const ends: (() => void)[] = []
  let timers: { at: number; call: () => void }[] = []
  let time = 0
  const handlers = new EventHandlers(
    scripts.flatMap(parseHandler),
    { timeout: 1, concurrency },
    {
      run: (script, env) => {
        ran.push(`${script} ${env.SERF_USER_EVENT ?? ''}`)
        return new Promise((resolve) => ends.push(() => resolve({ failure: '', output: utf8('') })))
      },
      schedule: (ms, call) => {
        const timer = { at: time + ms, call }
        timers.push(timer)
        return () => {
          timers = timers.filter((other) => other !== timer)
        }
      },
      log: (level, line) => level === 'WARN' && lines.push(line),
      took: () => undefined,
      now: () => time,
    },
  )
  const pass = (ms: number) => {
    time += ms
    const due = timers.filter(({ at }) => at <= time)
    timers = timers.filter(({ at }) => at > time)
    for (const { call } of due) call()
  }
  const end = async () => {
    ends.shift()?.()
    await sleep(0)
  }
  return { handlers, lines, ran, end, pass }
}

test('drops the oldest events when 16 MiB wait for a handler', async () => {
  const { handlers, lines, ran, end } = heldHandlers(['user=x'], 0)
  const payload = 'p'.repeat(100_000)
  for (let i = 0; i < 160; i++) handlers.handle(user(String(i), payload), SELF)
  assert.equal(handlers.backlog, 159)
  assert.deepEqual(lines, [])
  for (let i = 160; i < 200; i++) handlers.handle(user(String(i), payload), SELF)
  const { backlog } = handlers
  assert.equal(backlog, 167)
  assert.deepEqual(lines, ["agent: Script 'x' is too slow, dropping events"])
  while (handlers.backlog > 0) await end()
  assert.deepEqual([ran[0], ran[1], ran.at(-1)], ['x 0', `x ${200 - backlog}`, 'x 199'])
  assert.equal(lines[1], `agent: ${200 - 1 - backlog} events were dropped, since their scripts were too slow`)
})

test('runs scripts one at a time without handler_concurrency', async () => {
  const { handlers, ran, end } = heldHandlers(['user:a,user:b=one', 'user=two', 'user:b=three'], 0)
  for (const name of ['a', 'b', 'a']) handlers.handle(user(name), SELF)
  for (let i = 0; i < 8; i++) {
    assert.equal(ran.length, Math.min(i + 1, 7))
    await end()
  }
  assert.deepEqual(ran, ['one a', 'two a', 'one b', 'two b', 'three b', 'one a', 'two a'])
})

test('runs events of old handlers before those of a reload', async () => {
  const { handlers, ran, end } = heldHandlers(['user=old'], 0)
  handlers.handle(user('a'), SELF)
  handlers.handle(user('b'), SELF)
  handlers.replace(parseHandler('user=new'))
  handlers.handle(user('c'), SELF)
  assert.deepEqual(ran, ['old a'])
  for (let i = 0; i < 3; i++) await end()
  assert.deepEqual(ran, ['old a', 'old b', 'new c'])
})

test('gives each handler its own queue with handler_concurrency', async () => {
  const { handlers, ran } = heldHandlers(['user:a=one', 'user:b=two'], 1)
  for (const name of ['a', 'a', 'b']) handlers.handle(user(name), SELF)
  await sleep(0)
  assert.deepEqual(ran, ['one a', 'two b'])
  const both = heldHandlers(['user:a=one'], 2)
  for (const name of ['a', 'a', 'a']) both.handlers.handle(user(name), SELF)
  assert.deepEqual(both.ran, ['one a', 'one a'])
})

test('warns once of a script that holds up others for more than 10 s', async () => {
  const { handlers, lines, end, pass } = heldHandlers(['user:a=/opt/slow.sh', 'user:b=quick'], 0)
  const isSaid = (beginning: string) => lines.some((line) => line.startsWith(beginning))
  handlers.handle(user('a'), SELF)
  pass(60_000)
  assert.deepEqual(lines.splice(0), ["agent: Script '/opt/slow.sh' slow, execution exceeding 1s"])
  handlers.handle(user('b'), SELF)
  pass(9_999)
  assert.deepEqual(lines, [])
  pass(1)
  const [line] = lines
  assert.match(
    line,
    /^agent: Script '\/opt\/slow.sh' holds up 1 events for more than 10s; with handler_concurrency /,
  )
  handlers.handle(user('b'), SELF)
  pass(60_000)
  assert.equal(lines.length, 1)
  await end()
  handlers.handle(user('b'), SELF)
  pass(10_000)
  assert.ok(isSaid("agent: Script 'quick' holds up 2 events "))
})

test('finishes a slow script before the next event', async () => {
  const { handlers, lines } = handlersOf(
    ['user:a,user:b=if [ $SERF_USER_EVENT = a ]; then sleep 0.5; fi; echo $SERF_USER_EVENT'],
    { timeout: 20_000, concurrency: 0 },
  )
  handlers.handle(user('a'), SELF)
  handlers.handle(user('b'), SELF)
  await until(() => lines.length === 2)
  assert.deepEqual(
    lines.map((line) => line.split('output: ')[1]),
    ['a\n', 'b\n'],
  )
  const answers: string[] = []
  const both = handlersOf(['query=sleep 0.3; echo first', 'query:load=echo second'], {
    timeout: 20_000,
    concurrency: 0,
  })
  const respond = async (answer: Uint8Array) => {
    answers.push(textOf(answer))
  }
  both.handlers.handle(
    { kind: 'query', name: 'load', lTime: 1, payload: null, deadlineAt: Infinity, respond },
    SELF,
  )
  await until(() => answers.length === 2)
  assert.deepEqual(answers, ['first\n', 'second\n'])
})

// The arguments may contain a secret.
test('logs the program of a handler without its arguments', () => {
  const shown = (handler: string) => shownHandler(parseHandler(handler)[0])
  assert.equal(shown('/opt/serf/join.sh'), '/opt/serf/join.sh')
  assert.equal(shown('user:deploy=curl -H "Authorization: Bearer hunter2" x'), 'curl ... (user:deploy)')
  assert.equal(shown('query=TOKEN=hunter2 ./x'), '... (query)')
  assert.equal(shown('*=TOKEN="a hunter2" ./x'), '... (*)')
})

test('logs a script that cannot be started as failed', async () => {
  const long = 'x'.repeat(4_000_000)
  const { failure } = await runScript('true', { LONG: long }, utf8(''), 20_000)
  assert.match(failure, /E2BIG/)
})

test('keeps the end of a long output', async () => {
  const { output } = await runScript(
    'i=0; while [ $i -lt 3000 ]; do echo 12345678; i=$((i+1)); done; echo end',
    {},
    utf8(''),
    20_000,
  )
  assert.equal(output.length, 8_192)
  assert.ok(textOf(output).endsWith('end\n'))
})

test('passes a large input, and does not wait for a script to read it', async () => {
  const input = new Uint8Array(4_000_000)
  const outputOf = async (script: string) => {
    const { failure, output } = await runScript(script, {}, input, 20_000)
    return failure + textOf(output).trim()
  }
  assert.equal(await outputOf('wc -c < /dev/stdin'), '4000000')
  assert.equal(await outputOf('echo unread'), 'unread')
})

test('runs scripts on a system without cat', { skip: withoutMounts() }, () => {
  const program = `
    const { runScript } = await import(process.argv[1])
    const { failure, output } = await runScript('read x; echo "got $x" >&2; echo end', {}, Buffer.from('it'), 20_000)
    process.stdout.write(failure + output)`
  const hiding = ['sh', '-c', 'mount --bind /dev/null "$0" && exec "$@"', realpathSync('/bin/cat')]
  const node = [process.execPath, '--input-type=module', '-e', program]
  const args = ['--mount', ...hiding, ...node, modulePath('src/agent/process/run-script.ts')]
  const { stdout, stderr } = spawnSync('unshare', args, { encoding: 'utf8' })
  assert.equal(stdout + stderr, 'got it\nend\n')
})
