import { PrismaPg } from '@prisma/adapter-pg'
import { PrismaClient } from './generated/client.ts'

export const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env.POSTGRES_URL }) })
