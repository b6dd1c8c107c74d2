/** System errors in the words of Go, since scripts compare whole lines of Serf's output. */
import { messageOf } from '../../util/error-text.ts'

const GO_MESSAGES: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EADDRINUSE: 'address already in use',
  EADDRNOTAVAIL: 'cannot assign requested address',
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset by peer',
  EHOSTUNREACH: 'no route to host',
  EISDIR: 'is a directory',
  EMFILE: 'too many open files',
  ENETUNREACH: 'network is unreachable',
  ENOENT: 'no such file or directory',
  ENOSPC: 'no space left on device',
  ENOTFOUND: 'no such host',
  EPERM: 'operation not permitted',
  EROFS: 'read-only file system',
  ETIMEDOUT: 'i/o timeout',
}
/** Errors that Go reports without the name of a system call. */
const CODES_WITHOUT_SYSCALL = new Set(['ETIMEDOUT', 'ENOTFOUND'])

/**
 * The reason of an error in Go's wording, such as `connection refused`, or
 * `connect: connection refused` with a call. `error` can also be a string with a code. Unknown
 * errors keep their message.
 */
export function goReason(error: unknown, call = ''): string {
  const text = messageOf(error)
  const code = error instanceof Error && 'code' in error ? String(error.code) : codeIn(text)
  if (!Object.hasOwn(GO_MESSAGES, code)) return text
  return call === '' || CODES_WITHOUT_SYSCALL.has(code) ? GO_MESSAGES[code] : `${call}: ${GO_MESSAGES[code]}`
}

function codeIn(text: string): string {
  if (/timed? ?out/i.test(text)) return 'ETIMEDOUT'
  return /\bE[A-Z]{3,}\b/.exec(text)?.[0] ?? ''
}
