import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { ShortNames } from '../../../../src/dashboard/page/short-names.ts'

function shortened(names: readonly string[], maxChars: number): string[] {
  const shortNames = new ShortNames(names)
  return names.map((name) => shortNames.shorten(name, (text) => [...text].length <= maxChars))
}

const hash = (seed: number, length: number) =>
  createHash('sha256').update(String(seed)).digest('hex').slice(0, length)

test('keeps a name that fits, and escapes its control characters', () => {
  assert.deepEqual(shortened(['web-1', 'web\n2'], 6), ['web-1', 'web\\n2'])
})

test('keeps the start of a name and the word that differs', () => {
  assert.deepEqual(shortened(['docs-api-7c9f8d6b54-x2k9p', 'docs-api-7c9f8d6b54-x2k9q'], 14), [
    'docs-api…x2k9p',
    'docs-api…x2k9q',
  ])
})

test('does not split a surrogate pair', () => {
  assert.deepEqual(shortened(['production-😀-worker-0', 'production-😁-worker-0'], 8), [
    'prod…😀…0',
    'prod…😁…0',
  ])
})

const PLATFORMS: Readonly<Record<string, (i: number) => string>> = {
  'a Deployment': (i) => `collaborative-documents-${hash(i % 2, 10)}-${hash(i, 5)}`,
  'a StatefulSet': (i) => `collaborative-documents-${i}`,
  'StatefulSets in two namespaces': (i) => `documents-${i >> 1}.documents.team-${i % 2}.svc.cluster.local`,
  EC2: (i) => `ip-10-120-${i % 15}-${Math.floor(i / 15)}.eu-central-1.compute.internal`,
  ECS: (i) => `${hash(i, 32)}-2531612879`,
  Azure: (i) =>
    `aks-nodepool${i % 3}-12345678-vmss${Math.floor(i / 3)
      .toString(36)
      .padStart(6, '0')}`,
}

for (const [platform, nameOf] of Object.entries(PLATFORMS))
  test(`tells 300 names of ${platform} apart in 14 characters`, () => {
    const texts = shortened(
      Array.from({ length: 300 }, (_, i) => nameOf(i)),
      14,
    )
    assert.equal(new Set(texts).size, 300)
    assert.equal(Math.max(...texts.map(({ length }) => length)), 14)
  })
