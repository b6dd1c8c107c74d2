/** What an application adds to a recipe: a slow start, long jobs, and a pool that it closes. */
import assert from 'node:assert/strict'

/** Longer than the 3 s for which PM2 waits by default. */
const START_MS = 6_000
/** Longer than the 5 s for which the recipes keep their server open. */
const JOB_MS = 8_000

/** An open file stands in for the pool, since it also rejects each use after its `close()`. */
const APPLICATION = `
  const { setTimeout: pause } = process.getBuiltinModule('node:timers/promises')
  const pool = await process.getBuiltinModule('node:fs/promises').open(process.execPath)
  globalThis.closePools = () => pool.close().then(() => console.log('the pool is closed'))
  await pause(${START_MS})
  cluster.subscribe('lookup', () => pool.stat().then(() => String(process.pid)))
  cluster.subscribe('job', async () => {
    console.log('a job has started')
    await pause(${JOB_MS})
    await pool.stat()
    return String(process.pid)
  }, { concurrency: 4 });
`

/** Like `replace()`, but fails if the manual no longer has the text. */
export function edit(code: string, text: string | RegExp, replacement: string): string {
  const edited = code.replace(text, replacement)
  assert.notEqual(edited, code, `the recipe has ${text}`)
  return edited
}

/** Where a program of the manual ends its pool: the text to find, and its replacement. */
const CLOSING_HOOKS = {
  comment: [/\/\/ Close your pools here.*/, 'await closePools()'],
  fastify: [/^const app = .*/m, "$&\napp.addHook('onClose', async () => closePools())"],
  nest: ['class AppModule {', '$& onModuleDestroy() { return closePools() }'],
} as const

export function withApplication(code: string, hook: keyof typeof CLOSING_HOOKS = 'comment'): string {
  const [text, replacement] = CLOSING_HOOKS[hook]
  return withHandlers(edit(code, text, replacement))
}

/** For a program that calls `closePools()` itself. */
export function withHandlers(code: string): string {
  return edit(code, /^ *(await )?cluster\.setReady\(\)/m, `${APPLICATION}$&`)
}
