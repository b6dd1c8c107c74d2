import { test } from 'node:test'
import { assertCostOfKinds } from './many-kinds.ts'

test('sends at most three times the requests of one kind among 20 holders with 50 kinds', (t) =>
  assertCostOfKinds(t, 20, 50))
