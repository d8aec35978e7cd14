# frozen_string_literal: true

# Enqueues one Sidekiq job per line of stdin and prints its id: sidekiq_send.rb URL QUEUE.
#
# A line is {"class": NAME, "args": [...]}. "in" delays the job by that many seconds. With
# "active_job": true it goes through ActiveJob, and the printed id is ActiveJob's.

require 'active_job'
require 'json'
require 'sidekiq'

def enqueue_worker(name, queue, args, delay)
  worker = define(name, Object) { include Sidekiq::Worker }.set(queue: queue)
  delay ? worker.perform_in(delay, *args) : worker.perform_async(*args)
end

def enqueue_active_job(name, queue, args, delay)
  job = define(name, ActiveJob::Base) { self.queue_adapter = :sidekiq }
  job.set({ queue: queue, wait: delay }.compact).perform_later(*args).job_id
end

# A producer needs only the name of a job's class, which may include modules.
def define(name, parent, &block)
  job = Class.new(parent, &block)
  %i[name to_s].each { |method| job.define_singleton_method(method) { name } }
  job
end

url, queue = ARGV
Sidekiq.redis = { url: url }
Redis.silence_deprecations = true
ActiveJob::Base.logger = Logger.new(nil)

$stdin.each_line do |line|
  next if line.strip.empty?

  request = JSON.parse(line)
  job = [request.fetch('class'), queue, request.fetch('args', []), request['in']]
  puts request['active_job'] ? enqueue_active_job(*job) : enqueue_worker(*job)
end
