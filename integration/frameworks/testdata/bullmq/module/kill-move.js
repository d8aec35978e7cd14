// Is preloaded into a move, and kills it in place of its first command that has the text of KILL_BEFORE.
const Redis = require("ioredis");

const { sendCommand } = Redis.prototype;
Redis.prototype.sendCommand = function sendOrDie(command, ...rest) {
  if (command.args.join().includes(process.env.KILL_BEFORE)) process.kill(process.pid, "SIGKILL");
  return sendCommand.call(this, command, ...rest);
};
