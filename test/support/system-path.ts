/**
 * Importing this module appends the directories of system programs to `PATH`, also for child processes.
 * Debian installs `nats-server`, `nft` and `tc` there, but leaves them out of an ordinary user's `PATH`.
 */
const SYSTEM_DIRECTORIES = ['/usr/local/sbin', '/usr/sbin', '/sbin']

if (process.platform !== 'win32' && process.env.PATH !== undefined)
  process.env.PATH = [...new Set([...process.env.PATH.split(':'), ...SYSTEM_DIRECTORIES])].join(':')
