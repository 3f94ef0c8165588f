export { Hosting } from './hosting.ts'
