/**
 * Calls a handler for a request with `stream: true`, and tests its result in the handler's thread. An iterable
 * cannot leave that thread: the attempt ends the thread, or turns a Readable into a plain object.
 *
 * A bundle has no file of this package that piscina could load, so the task is a script for `node:vm`.
 */
import { fileURLToPath } from 'node:url'
import { ITERABLE } from '../../src/cluster/environment.ts'
import type { HandledEvent, HandledMessage } from '../../src/cluster/event-types.ts'

export const SCRIPT_RUNNER = { filename: 'node:vm', name: 'runInThisContext' } as const

/** A CommonJS module, since a script cannot use `import()`. Like piscina, it tries `require()` first. */
const CALLER = `module.exports = async (path, name, event) => {
  let loaded
  try {
    loaded = require(path)
  } catch {
    loaded = await import(require('node:url').pathToFileURL(path).href)
  }
  const handler = await (loaded[name] ?? (name === 'default' ? loaded : undefined))
  if (typeof handler !== 'function') throw new Error('No handler function exported from ' + path)
  const result = await handler({ ...event, payload: new Uint8Array(Buffer.from(event.payload, 'base64')) })
  return Symbol.asyncIterator in Object(result) ? ${JSON.stringify(ITERABLE)} : result
}`

export function checkingScript(
  module: string,
  exportName: string,
  event: HandledEvent | HandledMessage,
): string {
  const path = module.startsWith('file:') ? fileURLToPath(module) : module
  const payload = Buffer.from(event.payload).toString('base64')
  // As a literal, a header named `__proto__` would be lost.
  const json = JSON.stringify([path, exportName, { ...event, payload }])
  return `{
  const caller = new (process.getBuiltinModule('node:module'))('folkmoot')
  caller._compile(${JSON.stringify(CALLER)}, process.execPath)
  caller.exports(...JSON.parse(${JSON.stringify(json)}))
}`
}
