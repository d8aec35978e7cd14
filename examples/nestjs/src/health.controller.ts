import { Controller, Get } from "@nestjs/common";

@Controller("up")
export class HealthController {
  @Get()
  up(): string {
    return "ok";
  }
}
