/** The proof that the rules of the simulator can fail: one of them must find each planted bug. */
import { test } from 'node:test'
import { BUGS } from './planted.ts'
import { findBug } from './planted-bugs.ts'
import { OUTDATED, STORED } from './stored-seeds.ts'

for (const [name, bug] of Object.entries(BUGS)) {
  test(`finds a planted bug: ${name}`, async (t) => {
    const stored = STORED.bugs[name] ?? []
    const findings = await findBug(bug, stored)
    t.diagnostic(findings[0].rule)
    if (findings.some(({ seed }) => !stored.includes(seed))) t.diagnostic(OUTDATED)
  })
}
