/**
 * Arguments of the command line as bytes. Node decodes them as UTF-8, which destroys payloads in
 * other encodings. On Linux, the bytes can still be read.
 */
import { readFileSync } from 'node:fs'

const REPLACEMENT = '\ufffd'
const NUL = 0

/** The bytes of an argument. If the system does not provide them, the text is encoded as UTF-8. */
export function argumentBytes(argument: string): Uint8Array {
  const encoded = new TextEncoder().encode(argument)
  if (!argument.includes(REPLACEMENT)) return encoded
  // Flags of Node come before the script, so positions are counted from the end.
  const fromEnd = process.argv.length - process.argv.lastIndexOf(argument)
  return commandLine().at(-fromEnd) ?? encoded
}

/** The arguments of this process. */
function commandLine(): Uint8Array[] {
  let bytes: Buffer
  try {
    bytes = readFileSync('/proc/self/cmdline')
  } catch {
    return []
  }
  const found: Uint8Array[] = []
  for (let start = 0; start < bytes.length; ) {
    const end = bytes.indexOf(NUL, start)
    found.push(bytes.subarray(start, end))
    start = end + 1
  }
  return found
}
