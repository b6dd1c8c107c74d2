import { describe } from 'node:test'
import { testAlarms, testStoredAlarms } from './alarm-cases.ts'
import { testInitial, testStoredInitial } from './initial-cases.ts'
import { testKeep, testKeepInMemory, testStoredKeep } from './keep-cases.ts'
import { testMigrations, testStoredMigrations } from './migration-cases.ts'
import { testNaN, testStoredNaN } from './nan-cases.ts'
import { testReplace } from './replace-cases.ts'
import type { StartService } from './service.ts'

function testEveryService(start: StartService): void {
  describe('initial', () => testInitial(start))
  describe('migrations', () => testMigrations(start))
  describe('keep', () => testKeep(start))
  describe('NaN', () => testNaN(start))
  describe('alarms', () => testAlarms(start))
  describe('replace', () => testReplace(start))
}

export function testServiceInMemory(start: StartService): void {
  testEveryService(start)
  describe('keep in memory', () => testKeepInMemory(start))
}

export function testStoredService(start: StartService): void {
  testEveryService(start)
  describe('rows', () => {
    for (const register of [
      testStoredInitial,
      testStoredMigrations,
      testStoredKeep,
      testStoredNaN,
      testStoredAlarms,
    ])
      register(start)
  })
}
