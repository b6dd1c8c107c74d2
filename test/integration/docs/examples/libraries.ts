/** Processes with the examples for mqemitter and Keyv. */
import { fork } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import type { Scope } from '../../../support/processes/namespaces.ts'
import type { LibraryFunctions } from './library-instance.ts'
import { copyExamples } from './programs.ts'

export const examples = copyExamples()

export const importExample = (file: string) => import(pathToFileURL(join(examples, file)).href)

export type LibraryInstance = Awaited<ReturnType<typeof startLibraryInstance>>

export async function startLibraryInstance(t: Scope, name: string, seeds: string[]) {
  const program = new URL('./library-instance.js', import.meta.url)
  const child = fork(program, [examples, name, ...seeds], { serialization: 'advanced' })
  killAtExit(child)
  t.after(() => kill(child))
  const calls = new Calls<LibraryFunctions>(child, name)
  await calls.ready
  return { child, call: calls.call.bind(calls), address: await calls.call('address') }
}
