/** Runs the programs of `script-program.ts`. */
import { fileURLToPath } from 'node:url'
import type { ClusterOptions } from 'folkmoot'
import type { Scope } from '../../../support/processes/namespaces.ts'
import { Running } from '../../../support/processes/serf-agent.ts'

const path = fileURLToPath(new URL('./script-program.js', import.meta.url))

export function startScript(
  t: Scope,
  name: string,
  options: ClusterOptions,
  env: Record<string, string> = {},
): Running {
  const script = new Running({ path }, [name, JSON.stringify({ nodeName: 'script', ...options })], { env })
  t.after(() => script.kill())
  return script
}

/** Waits until the program has ended by itself, and returns all that it has printed, including warnings. */
export async function outputOf(script: Running): Promise<string> {
  await script.ended()
  return script.output.trim()
}
