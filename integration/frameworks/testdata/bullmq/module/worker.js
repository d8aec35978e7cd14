const { runWorker } = require("goconsumer/nestjs");
const { newApplication } = require("./app");

runWorker(newApplication().App);
