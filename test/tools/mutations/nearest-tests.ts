/** Chooses the test files for mutated source files. Paths are relative to the checkout. */
import { posix } from 'node:path'
import { isLong } from '../runner/stages.ts'

export interface TestFile {
  readonly file: string
  /** The file runs only while one of these has a mutant that no test has caught. */
  readonly sources: readonly string[]
}

/** The folders of `test/simulator/` for the subjects that have none of their own name. */
const SIMULATED_IN: Readonly<Record<string, readonly string[]>> = {
  cluster: ['links'],
  detector: ['gossip'],
  dispatch: ['gossip'],
}

function wordsOf(path: string): string[] {
  return posix.basename(path).split('.')[0].split('-')
}

/** Lower for a test that is more likely to catch a mutant soon, and -1 for an unrelated one. */
function distanceOf(file: string, source: string, isChanged: boolean): number {
  const path = source.replace(/^src\/|\.ts$/g, '')
  const [subject] = path.split('/')
  const [, kind, folder] = file.split('/')
  const isUnit = kind === 'unit' && folder === subject
  const isSimulated = kind === 'simulator' && [subject, ...(SIMULATED_IN[subject] ?? [])].includes(folder)
  const isOfSubject = isUnit || isSimulated
  const isGeneral = kind === 'simulator' && folder.endsWith('.ts')
  const sharesWord = wordsOf(file).some((word) => wordsOf(source).includes(word))
  return [
    file.startsWith(`test/unit/${path}.`),
    (isOfSubject || isGeneral) && wordsOf(file).join() === wordsOf(source).join(),
    isChanged && isOfSubject,
    file.startsWith(`test/unit/${posix.dirname(path)}/`),
    (isUnit || kind === 'simulator') && sharesWord,
    isUnit,
    isChanged,
    isSimulated,
    isGeneral,
  ].indexOf(true)
}

/** The related ones among `files`: the nearest first, and the cheapest among equally near ones. */
export function nearestTests(
  sources: readonly string[],
  files: readonly string[],
  changed: ReadonlySet<string>,
): TestFile[] {
  return files
    .map((file) => {
      const distanceTo = (source: string): number => distanceOf(file, source, changed.has(file))
      const related = sources.filter((source) => distanceTo(source) >= 0)
      const cost = Number(file.startsWith('test/simulator/')) + Number(isLong(file))
      return { file, sources: related, distance: Math.min(...related.map(distanceTo)), cost }
    })
    .filter((test) => test.sources.length > 0)
    .sort((a, b) => a.distance - b.distance || a.cost - b.cost)
}
