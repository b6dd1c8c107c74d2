/**
 * An ack waits for nothing, since the detector answers a ping in the turn that reads it. So the
 * code of its thread must have no slow calls. The tests read the imports of this thread, and count
 * what its event loop is asked for under load.
 */
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import ts from 'typescript'
import { writePing } from '../../../src/wire/messages/pings.ts'
import { checkout, modulePath } from '../../support/checkout.ts'
import { utf8 } from '../../support/text.ts'

const ENTRY = 'workers/detector.ts'

/**
 * Names that may be imported from Node.js and from packages. All of them answer at once. `*`
 * is the whole module.
 */
const ALLOWED: Record<string, readonly string[]> = {
  'node:worker_threads': ['workerData', 'parentPort'],
  'node:dgram': ['createSocket'],
  'node:net': ['connect', 'isIPv6', 'isIP'],
  // Only the synchronous calls. Those with a callback use the thread pool.
  'node:crypto': ['createCipheriv', 'createDecipheriv', 'createSecretKey', 'randomBytes', 'randomFillSync'],
  'node:zlib': ['crc32', '*'],
  'node:perf_hooks': ['performance'],
  'node:timers': ['*'],
  'node:timers/promises': ['scheduler'],
  // Shows a wrong value in an error of the application. It is not called for packets.
  'node:util': ['inspect'],
  // Receives the commands of the facade, not mail.
  comlink: ['expose'],
}

/**
 * Calls that use the thread pool if they get a callback, with the number of their other arguments.
 */
const SYNC_WITHOUT_CALLBACK: Record<string, number> = { randomBytes: 1 }

/**
 * Loads the application's own transport before it is bound. This is the only file that may load
 * unknown code. Without an own transport it loads nothing.
 */
const LOADER = 'workers/network/custom-transport.ts'

interface Import {
  from: string
  names: string[]
}

/** The imports of a module that exist when it runs. Types do not. */
function importsOf(tree: ts.SourceFile): Import[] {
  const imports: Import[] = []
  const visit = (node: ts.Node): void => {
    const isDynamic = ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword
    if (isDynamic && tree.fileName !== LOADER)
      imports.push({ from: node.arguments[0]?.getText(tree).slice(1, -1), names: ['*'] })
    const isFrom = (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) && node.moduleSpecifier
    if (isFrom && ts.isStringLiteral(isFrom)) {
      const names = namesOf(node)
      if (names.length > 0) imports.push({ from: isFrom.text, names })
    }
    ts.forEachChild(node, visit)
  }
  visit(tree)
  return imports
}

function namesOf(node: ts.ImportDeclaration | ts.ExportDeclaration): string[] {
  if (ts.isExportDeclaration(node)) {
    if (node.isTypeOnly) return []
    if (node.exportClause === undefined || !ts.isNamedExports(node.exportClause)) return ['*']
    return node.exportClause.elements
      .filter(({ isTypeOnly }) => !isTypeOnly)
      .map(({ name, propertyName }) => (propertyName ?? name).text)
  }
  const { importClause } = node
  if (importClause === undefined) return ['*']
  if (importClause.isTypeOnly) return []
  const { namedBindings, name } = importClause
  if (name !== undefined || (namedBindings !== undefined && ts.isNamespaceImport(namedBindings))) return ['*']
  if (namedBindings === undefined) return []
  return namedBindings.elements
    .filter(({ isTypeOnly }) => !isTypeOnly)
    .map((element) => (element.propertyName ?? element.name).text)
}

/** The code in this module that could delay a turn. */
function offencesOf(path: string, text: string): { offences: string[]; next: string[] } {
  const tree = ts.createSourceFile(path, text, ts.ScriptTarget.ES2023, true)
  const offences: string[] = []
  const next: string[] = []
  for (const { from, names } of importsOf(tree)) {
    if (from.startsWith('.')) next.push(join(dirname(path), from))
    else {
      const refused = names.filter((name) => !ALLOWED[from]?.includes(name))
      if (refused.length > 0) offences.push(`${path} imports ${refused} from ${from}`)
    }
  }
  const visit = (node: ts.Node): void => {
    if (node.kind === ts.SyntaxKind.RegularExpressionLiteral)
      offences.push(`${path} has ${node.getText(tree)}`)
    if (ts.isIdentifier(node) && ['RegExp', 'console', 'require'].includes(node.text)) {
      offences.push(`${path} names ${node.text}`)
    }
    if (ts.isCallExpression(node) && ts.isIdentifier(node.expression)) {
      const most = SYNC_WITHOUT_CALLBACK[node.expression.text]
      if (most !== undefined && node.arguments.length > most) offences.push(`${path}: ${node.getText(tree)}`)
    }
    // These methods make a regular expression of a text.
    const isMethod = ts.isPropertyAccessExpression(node)
    if (isMethod && ['match', 'matchAll', 'search'].includes(node.name.text)) {
      offences.push(`${path} calls ${node.getText(tree)}`)
    }
    ts.forEachChild(node, visit)
  }
  visit(tree)
  return { offences, next }
}

test('keeps slow calls out of the thread of the detector', () => {
  const seen = new Set<string>()
  const open = [ENTRY]
  const offences: string[] = []
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (seen.has(path)) continue
    seen.add(path)
    const found = offencesOf(path, readFileSync(join(checkout, path), 'utf8'))
    offences.push(...found.offences)
    open.push(...found.next)
  }
  assert.deepEqual(offences, [])
  for (const part of [
    'src/detector/probe/prober.ts',
    'src/wire/framing/packet.ts',
    'workers/network/udp.ts',
    'workers/network/tcp-connections.ts',
    'workers/network/transport-guard.ts',
    'workers/runtime/actor-loop.ts',
    LOADER,
  ]) {
    assert.ok(seen.has(part), `${part} was read`)
  }
  for (const other of [
    'src/gossip/gossip.ts',
    'src/dispatch/dispatch.ts',
    'workers/runtime/gossip-runtime.ts',
    'workers/network/tcp-server.ts',
  ]) {
    assert.ok(!seen.has(other), `${other} is not loaded there`)
  }
})

test('finds each kind of slow call in an example', () => {
  for (const text of [
    "import { readFile } from 'node:fs'",
    "import { lookup } from 'node:dns/promises'",
    "import { pbkdf2 } from 'node:crypto'",
    "import * as crypto from 'node:crypto'",
    "import { Piscina } from 'piscina'",
    "export * from 'node:fs'",
    "const fs = await import('node:fs')",
    'const own = await import(url)',
    'const found = /a+/.exec(name)',
    "const found = new RegExp('a+')",
    "const found = name.match('a+')",
    'randomBytes(12, done)',
    "console.log('ping')",
  ]) {
    assert.notDeepEqual(offencesOf('src/offender.ts', text).offences, [], text)
  }
  assert.deepEqual(
    offencesOf('src/fine.ts', "import type { Stats } from 'node:fs'\nrandomBytes(12)").offences,
    [],
  )
})

/** Kinds of asynchronous work without the thread pool: sockets, timers, promises and mail. */
const POOLLESS = new Set(
  'UDPWRAP UDPSENDWRAP TCPWRAP TCPCONNECTWRAP WRITEWRAP SHUTDOWNWRAP Timeout Immediate TickObject PROMISE MESSAGEPORT Microtask'.split(
    ' ',
  ),
)

test('uses no thread pool under load', async (t) => {
  const worker = new Worker(modulePath('test/unit/detector/counted-detector.ts'))
  t.after(() => worker.terminate())
  const [{ port }] = await once(worker, 'message')
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  let acks = 0
  socket.on('message', () => {
    acks += 1
  })
  const node = utf8('counted')
  const source = { sourceAddress: null, sourcePort: 0, sourceNode: new Uint8Array(0) }
  const PINGS = 5_000
  for (let seqNo = 1; seqNo <= PINGS; seqNo++) {
    socket.send(writePing({ seqNo, node, ...source }), port, '127.0.0.1')
    if (seqNo % 100 === 0) await sleep(2)
  }
  // The peer never answers, so the detector also asks relays and dials TCP.
  for (const endsAt = performance.now() + 30_000; performance.now() < endsAt; await sleep(100)) {
    worker.postMessage('count')
    const [{ kinds, stats }] = await once(worker, 'message')
    if (!(stats['probe.failed'] > 0 && acks > PINGS / 2)) continue
    assert.ok(kinds.TickObject > PINGS / 2, `it was counted: ${JSON.stringify(kinds)}`)
    assert.ok(kinds.TCPCONNECTWRAP > 0, 'TCP was dialled')
    assert.deepEqual(
      Object.keys(kinds).filter((kind) => !POOLLESS.has(kind)),
      [],
    )
    worker.postMessage('sin')
    const [{ kinds: after }] = await once(worker, 'message')
    assert.ok(after.GETADDRINFOREQWRAP > 0 && after.FSREQCALLBACK > 0, 'a sin would have been seen')
    return
  }
  assert.fail(`no probe has failed, or only ${acks} pings were acked`)
})
