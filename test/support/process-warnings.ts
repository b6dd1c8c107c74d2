/** The process warnings of Folkmoot in this process. */
import { eventually } from './eventually.ts'

export const processWarnings: string[] = []
process.on('warning', ({ name, message }) => name === 'FolkmootWarning' && processWarnings.push(message))

/** Waits for a warning with all of these parts, for the 10 s that the manual promises. */
export function warningWith(...parts: string[]): Promise<string> {
  return eventually(
    () => `a warning with ${parts.join(' and ')} among ${processWarnings.join('\n')}`,
    () => processWarnings.find((message) => parts.every((part) => message.includes(part))),
    { within: 10_000 },
  )
}
