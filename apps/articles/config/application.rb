require_relative "boot"
require "rails"
require "active_record/railtie"
require "action_controller/railtie"
require "action_view/railtie"
Bundler.require(*Rails.groups)

module Blog
  class Application < Rails::Application
    config.load_defaults 7.1
    config.eager_load = true
    config.force_ssl = true
    config.active_record.dump_schema_after_migration = false
    config.hosts << "articles.example.com"
    config.logger = ActiveSupport::Logger.new($stdout)
  end
end
