/** Apart from `wire/rpc`, because esbuild would load Noise in every page that imports that folder. */
export { encryption } from './encryption.ts'
