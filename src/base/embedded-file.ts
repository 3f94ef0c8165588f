/** Whether this is the single executable (scripts/binary.ts), rather than Node running the program from files. */
export function isSingleExecutable(): boolean {
  return process.getBuiltinModule('node:sea')?.isSea() === true // Bun and Deno lack the module
}

/**
 * A copy of a file embedded in the single executable, or undefined if the program runs from files. Throws if the
 * executable has no file with this name.
 */
export function embeddedFile(name: string): Buffer<ArrayBuffer> | undefined {
  return isSingleExecutable() ? Buffer.from(process.getBuiltinModule('node:sea').getAsset(name)) : undefined
}
