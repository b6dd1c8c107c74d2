/**
 * Stands in for the part of `node:test` that unit tests use. It collects the tests, so that a
 * single one can run in the thread that has a planted bug.
 */
import { mock } from 'node:test'

type Body = (context: object) => unknown

export { mock }

export const collected: { name: string; body: Body }[] = []

export function test(name: string, ...rest: [Body] | [{ skip?: unknown }, Body]): void {
  if (rest.length === 1) collected.push({ name, body: rest[0] })
  else if (!rest[0].skip) collected.push({ name, body: rest[1] })
}

export function describe(_name: string, ...rest: [() => void] | [{ skip?: unknown }, () => void]): void {
  if (rest.length === 1) rest[0]()
  else if (!rest[0].skip) rest[1]()
}

/** Those of the running test. */
let cleanups: (() => unknown)[] = []

export function after(cleanup: () => unknown): void {
  cleanups.push(cleanup)
}

export async function runBody(body: Body): Promise<void> {
  const outer = cleanups
  cleanups = []
  try {
    await body({
      mock,
      after,
      diagnostic: () => {},
      test: (_name: string, subtest: Body) => runBody(subtest),
    })
  } finally {
    try {
      for (const cleanup of cleanups) await cleanup()
    } finally {
      cleanups = outer
      mock.reset()
    }
  }
}
