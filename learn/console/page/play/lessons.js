// The lessons, in their order. Each puts one claim of the architecture's guide to the test.
import { INTEGRATION, SHOP, TWO_MACHINES, EVERY_LEVEL, UPSCALING } from "./lessons-machines.js";
import { CART, FILES, LAST_LAMP, SPLIT, THREE_WRITERS } from "./lessons-data.js";
import { REAL_SERVERS } from "./replay.js";

/** @type {Lesson[]} */
export const LESSONS = [SHOP, INTEGRATION, EVERY_LEVEL, TWO_MACHINES, THREE_WRITERS, SPLIT, LAST_LAMP, CART, FILES, UPSCALING, REAL_SERVERS];
