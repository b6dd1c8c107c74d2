/** A real PM2 with a daemon of its own, which ends with the test. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { folderOf } from '../support/local.ts'
import { installed, run } from './installations.ts'

/** Otherwise PM2 reports each new home directory to its makers, and asks them for updates. */
const OFFLINE = { PM2_DISCRETE_MODE: 'true', PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' }

interface Pm2Options {
  /** The start of a command in the namespace of the service. */
  host?: readonly string[]
  cwd?: string
  env?: Record<string, string>
}

export interface Pm2 {
  command(...args: string[]): Promise<string>
  /** The log of the daemon. */
  log(): string
  /** What all applications have printed. */
  output(): string
}

export async function preparePm2(t: TestContext, { host = [], cwd, env }: Pm2Options = {}): Promise<Pm2> {
  const pm2 = join(await installed('pm2', 'pm2@7.0.4'), 'node_modules', 'pm2', 'bin', 'pm2')
  const commandIn = (prefix: readonly string[], args: string[]) => {
    const [program, ...words] = [...prefix, process.execPath, pm2, ...args]
    return run(program, words, { cwd, env: { ...env, ...OFFLINE, PM2_HOME: home } })
  }
  // PM2 runs on by itself, so a test that is cut off must end it too.
  const kill = () => {
    const file = join(home, 'pm2.pid')
    if (existsSync(file)) process.kill(Number(readFileSync(file, 'utf8')))
  }
  process.prependOnceListener('exit', kill)
  t.after(async () => {
    process.removeListener('exit', kill)
    // The namespace may have lost its name by now.
    await commandIn([], ['kill'])
  })
  // Its folder is removed after that: hooks run in the order in which they were added.
  const home: string = folderOf(t)
  return {
    command: (...args) => commandIn(host, args),
    log: () => readFileSync(join(home, 'pm2.log'), 'utf8'),
    output: () =>
      readdirSync(join(home, 'logs'))
        .map((file) => readFileSync(join(home, 'logs', file), 'utf8'))
        .join(''),
  }
}
