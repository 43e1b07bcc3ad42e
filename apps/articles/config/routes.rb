Rails.application.routes.draw do
  resources :articles, path: "/", only: [:index, :create]
end
