/** One trial of the section `ageing`: `node --expose-gc program.js TRIAL NUMBER...` prints its results as lines of JSON. */
const [trial, ...numbers] = process.argv.slice(2)
const [size, idleMs] = numbers.map(Number)
const print = (result: unknown): void => console.log(JSON.stringify(result))

if (trial === 'replacements')
  await (await import('./replacements.ts')).age(size, () => globalThis.gc?.(), print)
else if (trial === 'failed') print(await (await import('./failed-members.ts')).costsWithFailed(size, idleMs))
else if (trial === 'alone') print((await import('./last-member.ts')).msUntilAlone(size))
else if (trial === 'healing') print(await (await import('./healing.ts')).meanHealingMs(size))
else print((await import('./many-seeds.ts')).costOfJoin(size))

export {}
