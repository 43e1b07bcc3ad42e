class ArticlesController < ApplicationController
  def index
    @articles = Article.order(:id)
    @article = Article.new
  end

  def create
    Article.create!(params.require(:article).permit(:title))
    redirect_to articles_path
  end
end
