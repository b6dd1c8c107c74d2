/**
 * Serf's tests of parts of its agent: tags, handlers and keys in the configuration, the console,
 * the log, and syslog.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { configure } from '../../../src/agent/config/config.ts'
import { agentFlags } from '../../../src/agent/config/settings.ts'
import { parseFlags, tagsOf } from '../../../src/agent/go/flags.ts'
import { AgentLog } from '../../../src/agent/log.ts'
import { Console } from '../../../src/agent/process/console.ts'
import { syslog } from '../../../src/agent/process/syslog.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { withoutProgram } from '../../support/tools.ts'

function config(args: string[], text?: string) {
  const files = {
    read: (path: string) => {
      if (text === undefined) throw new Error(`open ${path}: no such file or directory`)
      return text
    },
    list: () => undefined,
  }
  return configure(parseFlags(agentFlags(), args), files, 'host')
}

test('TestAgent_UnmarshalTags: a list of k=v becomes a map', () => {
  assert.deepEqual(
    { ...tagsOf(['tag1=val1', 'tag2=val2=x', 'tag3=']) },
    { tag1: 'val1', tag2: 'val2=x', tag3: '' },
  )
})

test('TestAgent_UnmarshalTagsError: what is no k=v is refused', () => {
  for (const wrong of ['=', '=x', '', 'x']) assert.throws(() => tagsOf([wrong]), /Invalid tag/)
})

test('TestConfigEncryptBytes: a key decodes; no key is none', () => {
  const { cluster } = config(['-encrypt=MTIzNDU2Nzg5MGFiY2RlZg=='])
  assert.deepEqual(
    cluster.encryptionKeys?.map((key) => Buffer.from(String(key), 'base64').toString()),
    ['1234567890abcdef'],
  )
  assert.equal(config([]).cluster.encryptionKeys, undefined)
})

test('TestConfigEventScripts: a handler without a filter is for all, one with it for that', () => {
  const { handlers } = config(['-event-handler=foo.sh', '-event-handler=user=blah.sh'])
  assert.deepEqual(
    handlers.map(({ filter, script }) => [filter.kind, script]),
    [
      ['*', 'foo.sh'],
      ['user', 'blah.sh'],
    ],
  )
})

test('TestDecodeConfig_unknownDirective: an unknown key is an error', () => {
  assert.throws(
    () => config(['-config-file=/a'], '{"unknown_directive":"titi"}'),
    /invalid keys: unknown_directive/,
  )
})

test('TestReadConfigPaths_badPath: a missing path is an error', () => {
  assert.throws(() => config(['-config-file=/i/shouldnt/exist']), /Error reading/)
})

test('TestAppendSliceValueSet: a repeated flag appends', () => {
  assert.deepEqual(config(['-join=foo', '-join=bar']).startJoin, ['foo', 'bar'])
})

test('TestGatedWriter: nothing before the flush, everything in order at it, direct afterwards', (t) => {
  let shown = ''
  t.mock.method(process.stdout, 'write', (text: string) => {
    shown += text
    return true
  })
  const book = new AgentLog('INFO', () => new Date(0))
  const flush = new Console().show(book, 'text')
  book.log('INFO', 'one')
  book.log('DEBUG', 'too low')
  book.log('INFO', 'two')
  const held = shown
  flush()
  const flushed = shown
  book.log('WARN', 'three')
  const all = shown
  t.mock.restoreAll()
  assert.equal(held, '')
  assert.match(flushed, /^ {4}\S+ \S+ \[INFO\] one\n {4}\S+ \S+ \[INFO\] two\n$/)
  assert.match(all, /\[WARN\] three\n$/)
})

test('logs lines of JSON with -log-format=json', (t) => {
  let shown = ''
  t.mock.method(process.stdout, 'write', (text: string) => {
    shown += text
    return true
  })
  const book = new AgentLog('INFO', () => new Date(2026, 0, 2, 3, 4, 5))
  new Console().show(book, 'json')()
  book.log('ERR', 'say "no"\nagain')
  t.mock.restoreAll()
  assert.deepEqual(JSON.parse(shown), {
    time: '2026/01/02 03:04:05',
    level: 'ERR',
    message: 'say "no"\nagain',
  })
})

test('TestIPCLogStream: level INFO drops a debug line and passes an info line', () => {
  const book = new AgentLog('INFO', () => new Date(0))
  const received: string[] = []
  book.follow('INFO', (line) => received.push(line))
  book.log('DEBUG', 'test')
  book.log('INFO', 'test')
  assert.equal(received.length, 1)
  assert.match(received[0], /\[INFO\] test$/)
})

test('TestLogWriter: the last lines are replayed, as many as are remembered, then live ones until the end', () => {
  const book = new AgentLog('INFO', () => new Date(0))
  for (let i = 0; i < 600; i++) book.log('DEBUG', `line ${i}`)
  const received: string[] = []
  const stop = book.follow('TRACE', (line) => received.push(line))
  assert.equal(received.length, 512)
  assert.match(received[0], /line 88$/)
  book.log('INFO', 'live')
  stop()
  book.log('INFO', 'unheard')
  assert.match(received.at(-1) ?? '', /live$/)
})

const withoutLogger = withoutProgram('logger')

test('TestSyslogFilter: lines of the level go to `logger` with priority and text, others do not; a facility must exist', {
  skip: withoutLogger,
}, async (t) => {
  const written = printingLogger(t)
  const book = new AgentLog('INFO', () => new Date(0))
  assert.throws(() => syslog(book, 'LOCAL9'), /^Error: Syslog setup failed: invalid syslog facility: LOCAL9$/)
  const end = syslog(book, 'LOCAL0')
  book.log('DEBUG', 'agent: too low')
  book.log('INFO', 'agent: Serf agent starting')
  book.log('WARN', 'serf: two\nlines')
  book.log('ERR', 'agent.ipc: bad')
  await end()
  const lines = await linesOf(written, 3)
  const records = lines.map((line) => line.replace(/^(<\d+>).*?(serf\[\d+\]: )/, '$1$2'))
  assert.deepEqual(records, [
    `<133>serf[${process.pid}]: agent: Serf agent starting`,
    `<132>serf[${process.pid}]: serf: two lines`,
    `<131>serf[${process.pid}]: agent.ipc: bad`,
  ])
})

/**
 * Puts a script before the real `logger`, and returns a function that reads what it has written.
 */
function loggerIn(t: TestContext, program: (written: string) => string): () => string {
  const folder = folderOf(t)
  const written = join(folder, 'written')
  writeFileSync(join(folder, 'logger'), `#!/bin/sh\n${program(written)}\n`, { mode: 0o755 })
  const before = process.env.PATH
  process.env.PATH = `${folder}${delimiter}${before}`
  t.after(() => {
    process.env.PATH = before
  })
  return () => (existsSync(written) ? readFileSync(written, 'utf8') : '')
}

/** The real `logger`, with flags to print what it would send. */
function printingLogger(t: TestContext): () => string {
  const logger = `PATH="${process.env.PATH}" exec logger --no-act --stderr --socket-errors=off "$@"`
  return loggerIn(t, (file) => `${logger} 2>"${file}"`)
}

/** Waits for at least `count` complete lines that contain `text`. */
function linesOf(written: () => string, count: number, text = ''): Promise<string[]> {
  return eventually(written, () => {
    const complete = written().split('\n').slice(0, -1)
    const lines = complete.filter((line) => line.includes(text))
    return lines.length >= count && lines
  })
}

// Otherwise a member could choose the priority of a second record.
test('sends a long line to syslog as one record', {
  skip: withoutLogger,
}, async (t) => {
  const written = printingLogger(t)
  const book = new AgentLog('INFO', () => new Date(0))
  const end = syslog(book, 'LOCAL0')
  for (const length of [900, 1_000, 1_020, 8_180, 20_000]) {
    book.log('INFO', `${'C'.repeat(length)}${'<8>the system goes down: log out now '.repeat(60)}`)
  }
  await end()
  const lines = await linesOf(written, 5)
  assert.equal(lines.length, 5)
  for (const line of lines) assert.match(line, /^<133>/)
})

// That program has one priority for all its input.
test('gives each line its own priority with the logger of BusyBox', {
  skip: withoutProgram('busybox'),
}, async (t) => {
  const written = loggerIn(t, (file) => `exec busybox logger -s "$@" 2>&1 | sed "s/^/$4 /" >>"${file}"`)
  const book = new AgentLog('DEBUG', () => new Date(0))
  const end = syslog(book, 'LOCAL3')
  for (const level of ['INFO', 'WARN', 'ERR', 'DEBUG', 'INFO'] as const)
    book.log(level, `agent: a line of ${level}`)
  await end()
  const records = (await linesOf(written, 5, 'a line of')).sort()
  const from = `serf[${process.pid}]: agent: a line of`
  assert.deepEqual(records, [
    `local3.err ${from} ERR`,
    `local3.info ${from} DEBUG`,
    `local3.notice ${from} INFO`,
    `local3.notice ${from} INFO`,
    `local3.warning ${from} WARN`,
  ])
})

test('starts logger again after it ended, with the lines that wait', async (t) => {
  const written = loggerIn(t, (file) => {
    const version = '[ "$1" = --version ] && echo util-linux && exit'
    return `${version}\n[ -e "${file}.2" ] && exec cat >>"${file}"\ntouch "${file}.2"; echo no syslog here >&2; exit 1`
  })
  const book = new AgentLog('INFO', () => new Date(0))
  const received: string[] = []
  book.follow('ERR', (line) => received.push(line))
  const end = syslog(book, 'LOCAL0')
  t.after(end)
  await eventually('the failure is in the log', () => received.length > 0)
  book.log('INFO', 'agent: it waits')
  await linesOf(written, 1, 'agent: it waits')
  assert.deepEqual(
    received.map((line) => line.slice(20)),
    ['[ERR] agent: syslog: `logger` ended: no syslog here. The console has all lines'],
  )
})
