/** Single processes of the examples, and of the recipes in the guides. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import ts from 'typescript'
import { eventually } from '../../../support/eventually.ts'
import { programFolder } from '../../../support/local.ts'
import { freePort, freshIp } from '../../../support/networks/addresses.ts'
import { inNamespace } from '../../../support/networks/virtual-network.ts'
import { isRunning, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { PostgresServer } from '../../../support/servers/postgres-server.ts'
import { programOf, root, textOf } from '../pages.ts'
import { type Instance, type InstanceOptions, startInstances } from './instances.ts'

export const GUIDE = 'docs/guide/deployment.md'
export const FOLKMOOT_KEY = Buffer.alloc(32, 1).toString('base64')
export const PRODUCTION_ACCESS = { label: 'web.production', encryptionKeys: [FOLKMOOT_KEY] }

const folder = programFolder()

/** A new folder with the files of `docs/examples/`. */
export function copyExamples(): string {
  const copy = mkdtempSync(join(folder, 'examples-'))
  cpSync(join(root, 'docs', 'examples'), copy, { recursive: true })
  return copy
}

/** A program that runs an example beside its other files. */
export function importOf(example: string): string {
  return `import '${pathToFileURL(join(copyExamples(), example))}'`
}

export type Started = ReturnType<typeof launch>

export function start(t: TestContext, code: string, { args = [''], env = {}, namespace = '' }): Started {
  const cwd = mkdtempSync(join(folder, 'app-'))
  const file = join(cwd, 'main.mjs')
  writeFileSync(file, code)
  return launch(t, [process.execPath, file, ...args], { cwd, env, namespace })
}

/** With `detached`, the program leads a process group of its own. */
export function launch(
  t: TestContext,
  words: string[],
  { cwd = folder, env = {}, namespace = '', detached = false },
) {
  const [command, ...rest] = [...inNamespace(namespace), ...words]
  const child = spawn(command, rest, { cwd, detached, env: { PATH: process.env.PATH, ...env } })
  killAtExit(child)
  t.after(() => kill(child))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const closed = once(child, 'close')
  return {
    child,
    output: () => output,
    prints: (pattern: RegExp) =>
      eventually(
        () => `${pattern} in ${output}`,
        () => pattern.exec(output)?.[0],
      ),
    async exits(status: number) {
      await eventually(
        () => `it exits: ${output}`,
        () => !isRunning(child),
      )
      assert.equal((await closed)[0], status, output)
    },
  }
}

export function startServer(t: TestContext, env: Record<string, string>, namespace = '') {
  const common = { ENVIRONMENT: 'production', FOLKMOOT_KEY }
  return start(t, textOf('docs/examples/server.mjs'), { env: { ...common, ...env }, namespace })
}

/** Instances of the service with Fastify, with a new database. */
export async function startProduction(
  t: TestContext,
  count: number,
  programs: Pick<InstanceOptions, 'code' | 'lastCode'> = {},
): Promise<Instance[]> {
  const DATABASE_URL = (await PostgresServer.start(t)).url()
  const env = { ENVIRONMENT: 'production', FOLKMOOT_KEY, DRAIN_DELAY_MS: '0', DATABASE_URL }
  const code = recipe('fastify.mjs')
  return startInstances(t, 'web', { count, code, access: PRODUCTION_ACCESS, env, ...programs })
}

export async function onLoopback() {
  const HOST = freshIp()
  const PORT = String(await freePort(HOST))
  return { url: `http://${HOST}:${PORT}`, env: { HOST, PORT, BIND: '127.0.0.1:0' } }
}

/** The program with this file name, as JavaScript. */
export function recipe(file: string): string {
  const options = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 }
  return ts.transpile(programOf(file), { ...options, experimentalDecorators: true })
}
