/**
 * Runs one section, in a process group of its own. Whatever the section has started ends with that
 * group, and no section inherits the heap or the compiled code of another.
 */
import type { SectionResult } from '../test/support/report/report.ts'
import { FlagError } from '../test/support/usage.ts'
import { type Settings, sectionOf } from './sections.ts'

export interface SectionOrder {
  name: string
  settings: Settings
}

export type SectionMessage =
  | { type: 'progress'; line: string; secondsLeft: number | undefined }
  | { type: 'result'; result: SectionResult }
  | { type: 'failure'; reason: string; isWrongFlag: boolean }

const send = (message: SectionMessage) => new Promise((resolve) => process.send?.(message, resolve))

async function run({ name, settings }: SectionOrder): Promise<void> {
  try {
    const section = await sectionOf(name).load()
    const result = await section.run({
      ...settings,
      log: (line, secondsLeft) => void send({ type: 'progress', line, secondsLeft }),
      keep: (result) => void send({ type: 'result', result }),
    })
    await send({ type: 'result', result })
  } catch (error) {
    const isWrongFlag = error instanceof FlagError
    if (!isWrongFlag) console.error(error)
    const reason = error instanceof Error ? error.message.split('\n')[0] : String(error)
    await send({ type: 'failure', reason, isWrongFlag })
  }
  process.exit()
}

// The runner was killed, so it cannot end this group.
process.once('disconnect', () => {
  process.once('exit', () => process.kill(-process.pid, 'SIGKILL'))
  process.exit(1)
})
process.once('message', run)
